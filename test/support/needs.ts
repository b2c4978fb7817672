/**
 * Programs and permissions that tests need, as tags of vitest. If one is missing, vitest skips the
 * tests with its tag, and scripts/tally.ts prints the reason.
 * @module
 */
import { execSync } from "node:child_process";
import { join } from "node:path";
import { python } from "./python.ts";

declare module "vitest" {
  interface TaskMeta {
    /** The reason why a test is skipped. */
    needs?: string;
  }
}

const root = join(import.meta.dirname, "../..");
const unshare = process.getuid?.() === 0 ? "unshare" : "unshare --map-root-user";

/** By tag: the need in words, and a shell command that succeeds if it is met. */
const needs: Readonly<Record<string, readonly [text: string, check: string]>> = {
  addon: [
    "the native addon (a C compiler)",
    'test -f native/build/strongroom.node -a "$STRONGROOM_NATIVE" != off',
  ],
  chromium: ["Chromium", "command -v chromium"],
  curl: ["curl", "command -v curl"],
  embeddings: [
    "Transformers.js (scripts/embeddings.sh)",
    "test -f examples/node_modules/.installed",
  ],
  etcd: ["etcd (scripts/etcd.sh)", "test -x .etcd/etcd"],
  glibc: ["the allocator of glibc", "getconf GNU_LIBC_VERSION"],
  go: ["Go 1.21 or later (scripts/faults.sh --build)", "test -x .faults/faults"],
  helm: ["Helm (micromamba, scripts/conda.sh)", "test -f .conda/kubernetes-helm/installed"],
  minio: ["MinIO (micromamba, scripts/conda.sh)", "test -f .conda/minio-server/installed"],
  moto: [
    "moto, the AWS CLI and Celery (scripts/moto.sh)",
    "cmp test/support/moto.txt .moto/installed",
  ],
  mounts: ["permission to mount in a namespace", `${unshare} --mount mount -t tmpfs tmpfs test`],
  networks: [
    "iproute2, /dev/net/tun and permission to create namespaces",
    `${unshare} --mount --net --pid --fork --mount-proc ip link && test -w /dev/net/tun`,
  ],
  nginx: ["nginx (the Debian package nginx-light)", "test -x /usr/sbin/nginx"],
  oldNode: ["a Node.js before 24 in /usr/bin", "/usr/bin/node -v | grep -E '^v(1[89]|2[0-3])'"],
  openssl: ["openssl", "command -v openssl"],
  promtool: ["promtool (scripts/promtool.sh)", "test -x .promtool/promtool || command -v promtool"],
  python: [
    "python3 with cryptography and zstandard",
    `${python} -c 'import cryptography, zstandard'`,
  ],
  redis: ["redis-server and redis-cli", "command -v redis-server && command -v redis-cli"],
  redis8: ["Redis 8.8 (micromamba, scripts/conda.sh)", "test -f .conda/redis-server/installed"],
  root: ["the user root", 'test "$(id -u)" = 0'],
  sanitizers: [
    "a C compiler with AddressSanitizer and UBSan",
    'test "$STRONGROOM_NATIVE" != off && for name in asan ubsan; do ' +
      'test -f "$(cc -print-file-name=lib$name.so)" || exit 1; done',
  ],
  searchClients: [
    "LangGraph, LangChain, RedisVL and Redis OM (scripts/search-clients.sh)",
    "cmp test/support/search-clients.txt .search-clients/installed",
  ],
  sentinelClients: [
    "the Debian packages php-cli, php-predis, libredis-perl and python3-redis",
    `php -r 'require "Predis/Autoloader.php";' && perl -MRedis -e 1 && ${python} -c 'import redis'`,
  ],
  softhsm: ["softhsm2 and opensc", "command -v softhsm2-util && command -v pkcs11-tool"],
  tinyproxy: ["tinyproxy (the Debian package tinyproxy-bin)", "command -v tinyproxy"],
  valkey: ["Valkey 9.1 (micromamba, scripts/conda.sh)", "test -f .conda/valkey-server/installed"],
  vault: ["Vault (micromamba, scripts/conda.sh)", "test -f .conda/vault/installed"],
};

export const tags = Object.entries(needs).map(([name, [text, check]]) => {
  try {
    execSync(check, { cwd: root, stdio: "ignore" });
    return { name };
  } catch {
    return { name, skip: true, meta: { needs: text } };
  }
});
