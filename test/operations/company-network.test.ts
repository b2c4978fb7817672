// Goal: a node works with real services behind a real proxy and a private certificate authority.
// Method: its only KEK is in Vault, which requires a client certificate and issues tokens with a
// period of seconds. Its backup goes to MinIO. Both are reached through tinyproxy, with a password.
// @module-tag minio
// @module-tag openssl
// @module-tag tinyproxy
// @module-tag vault
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { makeCertificate, type TestCertificate } from "../../src/platform/testing/certificate.ts";
import { pause, until } from "../../src/platform/testing/wait.ts";
import { startDaemon } from "../support/daemon.ts";
import { startMinio } from "../support/minio.ts";
import { freePort, root, runProgram, Server, temporaryFolder } from "../support/server.ts";

const periodSeconds = 20;
const program = join(root, ".conda/vault/bin/vault");

async function startTinyproxy(folder: string) {
  const port = await freePort();
  const path = join(folder, "tinyproxy.conf");
  writeFileSync(path, `Port ${port}\nListen 127.0.0.1\nBasicAuth node secret\nLogLevel Connect\n`);
  const log = await startDaemon(["tinyproxy", "-d", "-c", path], port);
  return { log, url: `http://node:secret@127.0.0.1:${port}` };
}

/** @returns the port with TLS, and a function that creates a token for the node. */
async function startVault(folder: string, { caFile, keyFile }: TestCertificate) {
  const plainPort = await freePort();
  const port = await freePort();
  const listener = {
    address: `127.0.0.1:${port}`,
    cluster_address: `127.0.0.1:${await freePort()}`,
    tls_cert_file: caFile,
    tls_key_file: keyFile,
    tls_client_ca_file: caFile,
    tls_require_and_verify_client_cert: true,
  };
  const config = join(folder, "vault.json");
  writeFileSync(config, JSON.stringify({ listener: { tcp: listener } }));
  const flags = ["-dev", "-dev-no-store-token", "-dev-root-token-id=root", `-config=${config}`];
  const listen = `-dev-listen-address=127.0.0.1:${plainPort}`;
  const server = await startDaemon([program, "server", ...flags, listen], port);
  await until(() => server.output.includes("Root Token"));
  const env = { VAULT_ADDR: `http://127.0.0.1:${plainPort}`, VAULT_TOKEN: "root", HOME: folder };
  const vault = (words: string, input = ""): string =>
    execFileSync(program, words.split(" "), { env, input, encoding: "utf8" });
  vault("secrets enable transit");
  vault("write -f transit/keys/k");
  const rules = { keys: "read", encrypt: "update", decrypt: "update" };
  const policy = Object.entries(rules).map(
    ([path, right]) => `path "transit/${path}/k" { capabilities = ["${right}"] }`,
  );
  vault("policy write node -", policy.join("\n"));
  const token = () => vault(`token create -policy=node -period=${periodSeconds}s -field=token`);
  return { port, token };
}

test("company network: the node renews its token, backs up, and restarts", async () => {
  const folder = temporaryFolder();
  const tls = makeCertificate(folder);
  const proxy = await startTinyproxy(folder);
  const minio = await startMinio({ tls });
  onTestFinished(() => minio.close());
  const backup = ["--backup", `${await minio.bucket()}/db`];
  const vault = await startVault(folder, tls);
  const environment = {
    ...minio.environment,
    AWS_CA_BUNDLE: "",
    SSL_CERT_FILE: tls.caFile,
    https_proxy: proxy.url,
    no_proxy: "other.example",
    VAULT_CLIENT_CERT: tls.caFile,
    VAULT_CLIENT_KEY: tls.keyFile,
    VAULT_TOKEN: vault.token(),
  };
  const strict = ["--backup-sse", "aws:kms", "--backup-sse-key", "backups", "--backup-append-only"];
  const server = new Server({ environment, flags: [...backup, ...strict] });
  server.spec = `vault:https://127.0.0.1:${vault.port}/transit/k`;
  await server.start();
  const writer = await server.client();
  await writer.call("SET", "k", "v").finally(() => writer.close());
  const pruned = await server.run("backup", "prune", "--before", "now");
  expect(pruned.output).toMatch(/DELETE_DENIED.*backup cleanup/s);
  const offline = (...words: string[]) =>
    runProgram(["backup", ...words, ...backup, "--kek", server.spec], environment);
  expect((await offline("cleanup")).output).toMatch(/^deleted [1-9]\d* expired objects/);

  await pause(periodSeconds * 1100);
  expect((await server.stop()).output).not.toContain('"level":50');
  await server.start();
  const reader = await server.client();
  expect(String(await reader.call("GET", "k").finally(() => reader.close()))).toBe("v");
  expect(await offline("verify", "--full")).toMatchObject({ status: 0 });
  await server.stop();
  for (const port of [vault.port, minio.port])
    expect(proxy.log.output).toContain(`CONNECT 127.0.0.1:${port}`);
});
