// Goal: TLS and the Unix socket work with documented commands, ioredis and redis-cli, even if the
// data directory is a symbolic link.
// @module-tag redis
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterAll, expect, test } from "vitest";
import { freePort, root, Server, temporaryFolder } from "../support/server.ts";

const cert = join(root, "src/servers/net/testdata/cert.pem");
const key = join(root, "src/servers/net/testdata/key.pem");
const folder = temporaryFolder();
const running: Server[] = [];

afterAll(async () => {
  for (const server of running) await server.kill();
});

async function serve(flags: readonly string[], dataDir?: string): Promise<Server> {
  const server = new Server({ flags, ...(dataDir === undefined ? {} : { dataDir }) });
  running.push(server);
  return server.start();
}

function cli(...args: string[]): string {
  try {
    return execFileSync("redis-cli", args, { encoding: "utf8", stdio: "pipe" }).trim();
  } catch (error) {
    return `failed: ${(error as { stderr?: string }).stderr ?? ""}`;
  }
}

test("transports: TLS with client certificates, for redis-cli and ioredis", async () => {
  const tlsPort = await freePort();
  const tls = ["--tls-port", `${tlsPort}`, "--tls-cert", cert, "--tls-key", key, "--tls-ca", cert];
  await serve(tls);
  const at = ["-h", "localhost", "-p", `${tlsPort}`];
  const own = ["--tls", "--cacert", cert, "--cert", cert, "--key", key];
  expect(cli(...at, ...own, "set", "k", "over tls")).toBe("OK");
  expect(cli(...at, "--tls", "--cacert", cert, "get", "k")).not.toBe("over tls");
  expect(cli(...at, "get", "k")).not.toBe("over tls");
  const ca = readFileSync(cert);
  const keyText = readFileSync(key);
  const options = { host: "localhost", port: tlsPort, maxRetriesPerRequest: 1 };
  const client = new Redis({ ...options, tls: { ca, cert: ca, key: keyText } });
  expect(await client.get("k")).toBe("over tls");
  const value = "large ".repeat(200_000);
  expect(await client.set("large", value)).toBe("OK");
  expect((await client.get("large")) === value).toBe(true);
  client.disconnect();
});

test("transports: TLS without client certificates", async () => {
  const tlsPort = await freePort();
  const tls = ["--tls-port", `${tlsPort}`, "--tls-cert", cert, "--tls-key", key];
  await serve(tls);
  const at = ["-h", "localhost", "-p", `${tlsPort}`, "--tls", "--cacert", cert];
  expect(cli(...at, "ping")).toBe("PONG");
});

test("transports: a node with only a TLS port names a command that connects", async () => {
  const tlsPort = await freePort();
  const flags = ["--port", "0", "--tls-port", `${tlsPort}`, "--tls-cert", cert, "--tls-key", key];
  const node = await new Server({ flags }).spawn();
  await expect.poll(() => node.output, { timeout: 30_000 }).toContain("SIGTERM");
  node.signal("SIGTERM");
  expect((await node.ended).output).toContain(`redis-cli -p ${tlsPort} --tls`);
});

test("transports: a Unix socket, and a data directory that is a symbolic link", async () => {
  const path = join(folder, "socket");
  mkdirSync(join(folder, "disk"), { mode: 0o700 });
  symlinkSync(join(folder, "disk"), join(folder, "data"));
  const server = await serve(["--unixsocket", path], join(folder, "data"));
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(cli("-s", path, "set", "k", "over a file")).toBe("OK");
  const client = new Redis({ path, maxRetriesPerRequest: 1 });
  expect(await client.get("k")).toBe("over a file");
  expect(await client.client("LIST")).toContain(`addr=${path}:0`);
  client.disconnect();
  await server.kill();
  await server.start();
  expect(cli("-s", path, "get", "k")).toBe("over a file");
  expect(statSync(join(folder, "disk", "store")).isDirectory()).toBe(true);
});

test("transports: a sentinel port with TLS and a password leads to the TLS port", async () => {
  const tlsPort = await freePort();
  const port = await freePort();
  const tls = ["--tls-port", `${tlsPort}`, "--tls-cert", cert, "--tls-key", key];
  await serve([...tls, "--sentinel-port", `${port}`, "--sentinel-tls", "--sentinel-password", "s"]);
  const trust = { ca: readFileSync(cert), servername: "localhost" };
  const client = new Redis({
    sentinels: [{ host: "127.0.0.1", port }],
    name: "mymaster",
    sentinelPassword: "s",
    sentinelTLS: trust,
    enableTLSForSentinelMode: true,
    tls: trust,
  });
  expect(await client.client("INFO")).toContain(`laddr=127.0.0.1:${tlsPort} `);
  client.disconnect();
});
