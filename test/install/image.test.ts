// Goal: the commands and health checks of a Redis container work in the image.
// Method: the image's entry point and links in a temporary folder, with the real program.
// test/packages/replace-redis.sh runs the image itself.
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { Authority } from "../lifecycle/authority.ts";
import { commandOf } from "../support/program.ts";
import { freePort, Process, root, Server, temporaryFolder, writeKek } from "../support/server.ts";

const bin = temporaryFolder();
const kek = join(temporaryFolder(), "kek");
const server = new Server({ password: "secret" });

beforeAll(async () => {
  cpSync(join(root, "ops/image/entrypoint"), join(bin, "entrypoint"));
  for (const name of ["redis-server", "redis-cli", "valkey-server", "valkey-cli"])
    symlinkSync("entrypoint", join(bin, name));
  writeFileSync(join(bin, "strongroom"), `#!/bin/sh\nexec ${commandOf([]).join(" ")} "$@"\n`);
  for (const name of ["entrypoint", "strongroom"]) chmodSync(join(bin, name), 0o755);
  writeKek(kek);
  await server.start();
});

function container(words: string[], variables: Record<string, string> = {}): Process {
  const own = { PATH: `${bin}:${process.env.PATH}`, STRONGROOM_IMAGE_ROOT: temporaryFolder() };
  return new Process([join(bin, "entrypoint"), ...words], {
    environment: { ...own, ...variables },
  });
}

/** @returns the exit status and the standard output. */
async function check(line: string, variables?: Record<string, string>): Promise<string> {
  const run = container(["sh", "-c", line], variables);
  return `${(await run.ended).status} ${run.printed}`;
}

test.each([
  ["sh", "-c", 'exec redis-server --save 60 1 --requirepass "$PASSWORD"'],
  ["--loglevel", "warning", "--requirepass", "secret"],
  ["valkey-server"],
  ["serve", "--requirepass", "secret"],
])("entry point: %s … starts a node with its data in /data", async (...words) => {
  const top = temporaryFolder();
  const port = await freePort();
  const node = container(words, {
    STRONGROOM_IMAGE_ROOT: top,
    STRONGROOM_KEK: `file:${kek}`,
    STRONGROOM_PORT: String(port),
    STRONGROOM_BIND: "127.0.0.1",
    STRONGROOM_HEALTH_PORT: "0",
    STRONGROOM_ADMIN_PORT: "0",
    PASSWORD: "secret",
    ...(words.length === 1 && { VALKEY_EXTRA_FLAGS: "--requirepass secret" }),
  });
  await node.untilPrinted("is ready");
  expect(await check(`redis-cli -p ${port} ping`)).toMatch(/^0 NOAUTH/);
  expect(node.output).toContain("discards all data");
  expect(node.output).not.toContain("health check asks");
  expect(existsSync(join(top, "data/data/log"))).toBe(true);
  expect((await node.stop()).status).toBe(0);
});

test("entry point: an import finds the node whose port and directory come from flags", async () => {
  const top = temporaryFolder();
  const port = await freePort();
  const variables = { STRONGROOM_IMAGE_ROOT: top, STRONGROOM_STATE_DIR: join(top, "state") };
  const flags = `--port ${port} --dir ${top}/other --bind 127.0.0.1 --health-port 0 --admin-port 0`;
  const node = container([...flags.split(" "), "--kek", `file:${kek}`], variables);
  await node.untilPrinted("is ready");
  const file = join(top, "appendonly.aof");
  writeFileSync(file, "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n");
  expect(await check(`strongroom import ${file}`, variables)).toMatch(/^0 /);
  expect(await check(`redis-cli -p ${port} --sni redis get k`)).toBe("0 v\n");
  expect(node.output).toContain("health check asks port 6383");
  expect((await node.stop()).status).toBe(0);
});

test("entry point: a mistake gets one error, and creates no database", async () => {
  const top = temporaryFolder();
  mkdirSync(join(top, "data"));
  const refusal = async (variables: Record<string, string>): Promise<string> => {
    const run = container(["redis-server"], { STRONGROOM_IMAGE_ROOT: top, ...variables });
    const { status, output } = await run.exit();
    expect(status).toBe(1);
    expect(existsSync(join(top, "data/data/encryption/keys.json"))).toBe(false);
    return output;
  };
  expect(await refusal({})).toMatch(/^\[KEK_NOT_CONFIGURED\].*\n$/);
  expect(await refusal({ STRONGROOM_KEK: `file:${kek}` })).toMatch(/^\[PASSWORD_NOT_CONF.*\n$/);
  writeKek(join(top, "kek"), undefined, 0o444);
  const loopback = { STRONGROOM_BIND: "127.0.0.1", STRONGROOM_HEALTH_PORT: "0" };
  const readable = { ...loopback, STRONGROOM_KEK: `file:${top}/kek`, STRONGROOM_ADMIN_PORT: "0" };
  expect(await refusal(readable)).toMatch(/KEK_PERMISSIONS.*chmod 400 kek/);
});

test("entry point: names the owner of a volume that it cannot write", { tags: "root" }, () => {
  const top = temporaryFolder();
  chmodSync(top, 0o1777);
  for (const mode of [0o755, 0o700]) {
    mkdirSync(join(top, String(mode)), { mode });
    chownSync(join(top, String(mode)), 999, 1000);
  }
  const script = `
    import { ownContainer } from "${root}/src/platform/process/container.ts";
    process.setuid(10001);
    const { foreignDirectory } = ownContainer({ STRONGROOM_IMAGE_ROOT: "/" });
    const owners = ["${0o755}", "${0o700}", "new"].map((name) =>
      foreignDirectory("${top}/" + name + "/data")?.userId ?? "writable");
    console.log(owners.join());`;
  const printed = execFileSync(process.execPath, ["--input-type=module", "--eval", script]);
  expect(String(printed)).toBe("999,999,writable\n");
});

// The expected values are those of redis-cli 8.8.
test.each([
  ["ping", "0 NOAUTH Authentication required.\n\n"],
  ["-e ping", "1 "],
  ["-a wrong ping", "0 NOAUTH Authentication required.\n\n"],
  ["-a wrong ping | grep PONG", "1 "],
  ["--no-auth-warning -a secret -t 5 ping", "0 PONG\n"],
  ["-h localhost --user default --pass secret --raw incr ping", "0 1\n"],
  ["-a secret -n 99 ping", "0 PONG\n"],
  ["-u redis://default:secret@127.0.0.1/3 client info | grep -o db=3", "0 db=3\n"],
  ["-a secret --no-raw get missing", "0 (nil)\n"],
  ["-a secret lrange missing 0 -1", "0 \n"],
  ["-a secret echo -h", "0 -h\n"],
  ["-p 1 ping", "1 "],
  ["--unknown ping", "1 "],
])("redis-cli %s", async (line, expected) => {
  expect(await check(`redis-cli -p ${server.port} ${line}`)).toBe(expected);
});

test("valkey-cli: takes a password from the environment, and commands from its input", async () => {
  const cli = `valkey-cli -p ${server.port}`;
  expect(await check(`${cli} ping`, { VALKEYCLI_AUTH: "secret" })).toBe("0 PONG\n");
  expect(await check(`echo ping | ${cli}`, { REDISCLI_AUTH: "secret" })).toBe("0 PONG\n");
});

test("redis-cli: reaches a Unix socket, and trusts only its own node's certificate", async () => {
  const top = temporaryFolder();
  const authority = new Authority(join(top, "tls"));
  authority.issue("node", { host: "10.0.0.1" });
  const port = await freePort();
  const files = ["--tls-cert", authority.path("node.pem"), "--tls-key", authority.path("node.key")];
  const secure = new Server({ flags: ["--tls-port", String(port), ...files] });
  const local = new Server({ flags: ["--unixsocket", join(top, "socket")] });
  for (const node of [secure, local]) {
    onTestFinished(() => node.kill());
    await node.startImpaired();
  }
  expect(await check(`redis-cli -s ${top}/socket ping`)).toBe("0 PONG\n");
  const line = `redis-cli --tls --insecure -p ${port} ping`;
  expect(await check(line)).toBe("0 PONG\n");
  expect(await check(line, { STRONGROOM_STATE_DIR: join(top, "other") })).toBe("1 ");
});
