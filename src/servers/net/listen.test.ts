// Goal: the server listens on the configured addresses with safe permissions, or reports why it
// cannot.
// @module-tag slow
import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import {
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls } from "node:tls";
import { afterAll, afterEach, beforeEach, expect, test } from "vitest";
import { commands } from "../../state/commands/table.ts";
import { serveRedis } from "./listen.ts";
import { QuickEngine } from "./testing/quick.ts";
import { exchange, Rig, read } from "./testing/rig.ts";

const folder = mkdtempSync(join(tmpdir(), "listen-"));
const cert = new URL("testdata/cert.pem", import.meta.url).pathname;
const key = new URL("testdata/key.pem", import.meta.url).pathname;
const rig = new Rig();
afterAll(() => rmSync(folder, { recursive: true }));
beforeEach(() => rig.serve());
afterEach(() => rig.end());

test("listen: a Unix socket is private to its owner and replaces a stale file", async () => {
  const path = join(folder, "s");
  for (let incarnation = 0; incarnation < 2; incarnation++) {
    await rig.listening.close();
    await rig.serve({ unixSocket: path });
    expect(statSync(path).mode & 0o777).toBe(0o600);
    const socket = connect(path);
    rig.sockets.push(socket);
    await exchange(socket, "PING\r\n", "+PONG\r\n");
  }
  await rig.listening.close();
  expect(existsSync(path)).toBe(false);
  await rig.serve();
});

test("listen: other files and sockets of other processes are not removed", async () => {
  const path = join(folder, "kept");
  const base = { engine: new QuickEngine(), commands, report: () => {}, unixSocket: path };
  for (const place of [path, `${path.slice(0, -1)}~`]) {
    writeFileSync(place, "mine");
    await expect(serveRedis(base)).rejects.toMatchObject({ code: "SERVER_LISTEN_FAILED" });
    expect(readFileSync(place, "latin1")).toBe("mine");
    rmSync(place);
  }
  const within = join(folder, "none", "s");
  await expect(serveRedis({ ...base, unixSocket: within })).rejects.toMatchObject({
    code: "SERVER_LISTEN_FAILED",
  });
  expect(readdirSync(folder)).toEqual([]);
});

test("listen: a Unix socket is taken over from a dead process, never from a live one", async () => {
  const path = join(folder, "live");
  const killed = `require("net").createServer().listen(${JSON.stringify(path)}, () =>
    process.kill(process.pid, "SIGKILL"))`;
  spawnSync(process.execPath, ["-e", killed]);
  expect(statSync(path).isSocket()).toBe(true);
  const base = { engine: new QuickEngine(), commands, report: () => {}, unixSocket: path };
  const first = await serveRedis(base);
  await expect(serveRedis(base)).rejects.toThrow(/another process is listening on .*live$/);
  const socket = connect(path);
  rig.sockets.push(socket);
  await exchange(socket, "PING\r\n", "+PONG\r\n");
  await first.close();
  expect(readdirSync(folder)).toEqual([]);
});

test("listen: bind has the syntax of redis.conf", async () => {
  const base = { engine: new QuickEngine(), commands, report: () => {}, port: 0 };
  for (const [bind, addresses] of [
    ["127.0.0.1 -192.0.2.1", ["127.0.0.1"]],
    ["* -192.0.2.1", ["0.0.0.0"]],
    ["localhost 127.0.0.2", ["127.0.0.1", "127.0.0.2"]],
  ] as const) {
    const listening = await serveRedis({ ...base, bind: bind.split(" ") });
    const found = listening.addresses.map((one) => one.replace(/:\d+$/, ""));
    expect(found, bind).toEqual(addresses);
    expect(listening.redis.settings.get("bind")).toBe(bind);
    const socket = connect(listening.port, "127.0.0.1");
    rig.sockets.push(socket);
    await exchange(socket, "PING\r\n", "+PONG\r\n");
    await listening.close();
  }
  for (const bind of ["192.0.2.1", "-192.0.2.1", "127.0.0.1 192.0.2.1", "-"])
    await expect(serveRedis({ ...base, bind: bind.split(" ") }), bind).rejects.toMatchObject({
      code: "SERVER_LISTEN_FAILED",
    });
});

test("listen: all IPv4 and all IPv6 addresses can share a port", async () => {
  const { port } = rig.listening;
  await rig.listening.close();
  // A machine without IPv6 skips the second address.
  await rig.serve({ port, bind: ["*", "-::*"] });
  for (const address of rig.listening.addresses) {
    const socket = connect(port, address.startsWith("[") ? "::1" : "127.0.0.1");
    rig.sockets.push(socket);
    await exchange(socket, "PING\r\n", "+PONG\r\n");
  }
});

test("listen: TLS works with and without client certificates", async () => {
  for (const tlsCa of [undefined, cert]) {
    await rig.listening.close();
    const authority = tlsCa === undefined ? {} : { tlsCa };
    await rig.serve({
      port: undefined as never,
      tlsPort: 0,
      tlsCert: cert,
      tlsKey: key,
      ...authority,
    });
    const ca = readFileSync(cert);
    const own = tlsCa === undefined ? {} : { cert: ca, key: readFileSync(key) };
    const socket = connectTls({ port: rig.listening.port, host: "127.0.0.1", ca, ...own });
    rig.sockets.push(socket);
    await once(socket, "secureConnect");
    await exchange(socket, "SET a 1\r\nGET a\r\n", "+OK\r\n$1\r\n1\r\n");
    const bare = connectTls({ port: rig.listening.port, host: "127.0.0.1", ca });
    bare.on("error", () => {});
    rig.sockets.push(bare);
    bare.write("PING\r\n");
    const reply = await read(bare, 7).catch(() => Buffer.alloc(0));
    expect(reply.toString()).toBe(tlsCa === undefined ? "+PONG\r\n" : "");
  }
});

const tls = { port: undefined as never, tlsPort: 0, tlsCert: cert, tlsKey: key };

test("listen: CONFIG SET reads the TLS files again, also with the same paths", async () => {
  const other = (name: string) => new URL(`../admin/testdata/${name}`, import.meta.url).pathname;
  const files = { cert: join(folder, "cert"), key: join(folder, "key") };
  const install = (from: { cert: string; key: string }): void => {
    copyFileSync(from.cert, files.cert);
    copyFileSync(from.key, files.key);
  };
  install({ cert, key });
  await rig.listening.close();
  await rig.serve({ ...tls, tlsCert: files.cert, tlsKey: files.key });
  const shown = async (): Promise<string> => {
    const to = { port: rig.listening.port, host: "127.0.0.1", rejectUnauthorized: false };
    const socket = connectTls(to);
    rig.sockets.push(socket);
    await once(socket, "secureConnect");
    return socket.getPeerX509Certificate()?.fingerprint256 ?? "";
  };
  const fingerprint = (path: string) => new X509Certificate(readFileSync(path)).fingerprint256;
  const connection = connectTls({ port: rig.listening.port, rejectUnauthorized: false });
  rig.sockets.push(connection);
  const set = (text: string, reply: string) =>
    exchange(connection, `CONFIG SET ${text}\r\n`, reply);
  const second = { cert: other("server.pem"), key: other("server.key.pem") };
  install(second);
  expect(await shown()).toBe(fingerprint(cert));
  await set(`tls-cert-file ${files.cert}`, "+OK\r\n");
  expect(await shown()).toBe(fingerprint(second.cert));
  // One file alone does not fit the other one.
  connection.write(`CONFIG SET tls-cert-file ${cert}\r\n`);
  expect(String(await read(connection, 1))).toMatch(/^-ERR CONFIG SET failed .*'tls-cert-file'/);
  expect(rig.listening.redis.settings.get("tls-cert-file")).toBe(files.cert);
  expect(await shown()).toBe(fingerprint(second.cert));
  await set(`tls-cert-file ${cert} tls-key-file ${key}`, "+OK\r\n");
  expect(await shown()).toBe(fingerprint(cert));
  for (const path of Object.values(files)) rmSync(path);
});

test("listen: CONFIG SET cannot end the check of client certificates", async () => {
  await rig.listening.close();
  await rig.serve({ ...tls, tlsCa: cert });
  const own = { cert: readFileSync(cert), key: readFileSync(key), rejectUnauthorized: false };
  const connection = connectTls({ port: rig.listening.port, ...own });
  rig.sockets.push(connection);
  connection.write('CONFIG SET tls-ca-cert-file ""\r\n');
  expect(String(await read(connection, 1))).toMatch(/^-ERR .*no longer need a certificate/);
  expect(rig.listening.redis.settings.get("tls-ca-cert-file")).toBe(cert);
});

test("listen: a port in use and an invalid certificate have error codes", async () => {
  const engine = new QuickEngine();
  const base = { engine, commands, report: () => {} };
  await expect(serveRedis({ ...base, port: rig.listening.port })).rejects.toMatchObject({
    code: "SERVER_LISTEN_FAILED",
  });
  const wrong = { tlsPort: 0, tlsCert: "/nonexistent", tlsKey: key };
  await expect(rig.serve(wrong)).rejects.toMatchObject({
    code: "SERVER_TLS_INVALID",
  });
});
