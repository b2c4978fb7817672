// Goal: every security event creates one line in the audit log, with source and result and without
// user data. Password guessing cannot fill the disk. The node refuses to start if the file cannot
// be written.

import { randomBytes } from "node:crypto";
import {
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { open } from "../../src/index.ts";
import { stateFolderOf } from "../../src/node/state-directory.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { Client } from "../support/resp.ts";
import {
  runProgram,
  Server,
  type ServerOptions,
  stateDir,
  temporaryFolder,
} from "../support/server.ts";

type Line = Readonly<Record<string, unknown>>;

const canary = (what: string) => `${what}-${randomBytes(9).toString("base64url")}`;

function linesOf(path: string): Line[] {
  const text = readFileSync(path, "utf8");
  return text.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));
}

/** Event, action and result of a line: "command flushall ok". */
function brief({ event, what, result, code }: Line): string {
  return [event, what, code ?? result].join(" ");
}

/** A server with its own audit log. */
function audited(options: ServerOptions = {}): { server: Server; path: string } {
  const path = join(temporaryFolder(), "logs", "audit.jsonl");
  const flags = ["--audit-log", path, ...(options.flags ?? [])];
  return { server: new Server({ ...options, flags }), path };
}

async function callAdmin(server: Server): Promise<void> {
  const target = findNode(new NodeDisk(), stateDir, server.dataDir);
  const outsider = connectAdmin({ ...target, token: "wrong" });
  await expect(outsider.rotateKey({ purpose: "log" })).rejects.toMatchObject({
    code: "ADMIN_UNAUTHENTICATED",
  });
  const token = readFileSync(join(stateFolderOf(stateDir, server.dataDir), "read.token"), "utf8");
  const reader = connectAdmin({ ...target, token: token.trim() });
  await expect(reader.rotateKey({ purpose: "log" })).rejects.toMatchObject({
    code: "ADMIN_READ_ONLY",
  });
  const admin = connectAdmin(target);
  await admin.rotateKey({ purpose: "storage", ifActive: 0, requestId: "ab".repeat(16) });
  await expect(admin.retireKey({ keyId: 2 })).rejects.toMatchObject({ code: "CONTROL_KEY_ACTIVE" });
  await admin.status();
}

test("audit: each event is recorded once, with source and result, no user data", async () => {
  const [password, wrong, name, key, value, unknown] = [
    "Password",
    "Wrong",
    "Client",
    "Key",
    "Value",
    "Unknown",
  ].map(canary) as [string, string, string, string, string, string];
  const { server, path } = audited({ password });
  await server.start();
  const outsider = await Client.open({ port: server.port });
  for (const command of [
    ["AUTH", wrong],
    ["HELLO", "3", "AUTH", name, password, "SETNAME", name],
    ["FLUSHALL"],
    [unknown, value],
  ])
    await outsider.send(...command);
  const client = await server.client();
  for (const command of [
    ["CLIENT", "SETNAME", name],
    ["SET", key, value],
    ["FLUSHALL"],
    ["FLUSHALL", value],
    ["MULTI"],
    ["SET", key, value],
    ["FLUSHDB"],
    ["EXEC"],
    ["SWAPDB", "0", "1"],
    ["CONFIG", "SET", "maxmemory", "64mb", "requirepass", password],
    ["CONFIG", "SET", unknown, value],
    ["CONFIG", "RESETSTAT"],
    ["DEBUG", "OBJECT", key],
    ["DEBUG", unknown, key],
    ["CLIENT", "KILL", "ID", "999999"],
    ["ACL", "SETUSER", "shop", "on", `>${value}`, `~${key}`, "%R~*", `&${key}`, `+get|${key}`],
    ["ACL", "SETUSER", name, unknown],
    ["ACL", "SETUSER", "shop", "nopass", "allkeys", "+@all", "(+config|get)"],
    ["ACL", "DELUSER", "shop", unknown],
  ])
    await client.send(...command);
  await callAdmin(server);
  const monitor = await server.client();
  await monitor.send("MONITOR");
  void client.send("SHUTDOWN").catch(() => {});
  await server.process?.ended;

  const lines = linesOf(path);
  expect(lines.map(brief)).toEqual([
    "node start ok",
    "login auth WRONGPASS",
    "login auth WRONGPASS",
    "command flushall NOAUTH",
    "command flushall ok",
    "command flushdb ok",
    "command swapdb ok",
    "command config|set ok",
    "command config|set ERR",
    "command config|resetstat ok",
    "command debug ERR",
    "command debug ERR",
    "command client|kill ok",
    "command acl|setuser ok",
    "command acl|setuser ERR",
    "command acl|setuser ok",
    "command acl|deluser ok",
    "admin RotateKey ADMIN_UNAUTHENTICATED",
    "admin RotateKey ADMIN_READ_ONLY",
    "admin RotateKey ok",
    "admin RetireKey CONTROL_KEY_ACTIVE",
    "command monitor ok",
    "command shutdown ok",
    "node stop ok",
    "node end ok",
  ]);
  const [start, ...others] = lines;
  const { version } = manifest;
  expect(start).toMatchObject({ detail: { version, cluster: expect.any(String) } });
  others.splice(-2);
  const source = { from: "127.0.0.1", port: expect.any(Number), node: start?.node };
  for (const line of others) expect(line).toMatchObject(source);
  expect(lines.find(({ request }) => request === "ab".repeat(16))).toMatchObject({ who: "token" });
  expect([lines[3]?.user, lines[4]?.user]).toEqual([undefined, "default"]);
  expect(lines[7]).toMatchObject({ detail: { parameters: ["requirepass", "maxmemory"] } });
  expect(lines[7]).toMatchObject({ detail: { values: ["maxmemory 67108864"] } });
  const restricted = "on sanitize-payload ~<1 pattern> %R~* &<1 pattern> -@all +get|<argument>";
  const widened = "on nopass sanitize-payload ~* &<1 pattern> +@all (-@all +config|get)";
  expect(lines.filter((line) => "subject" in line)).toMatchObject([
    { subject: "user shop", detail: { change: "created", rights: restricted, passwordsAdded: 1 } },
    { subject: "user shop", detail: { change: "changed", rights: widened, passwordsRemoved: 1 } },
    { subject: "user shop", detail: { change: "deleted" } },
    { subject: "key 4", what: "RotateKey" },
  ]);
  const text = readFileSync(path, "latin1");
  for (const secret of [password, wrong, name, key, value, unknown])
    expect(text).not.toContain(secret);
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(statSync(join(path, "..")).mode & 0o777).toBe(0o700);
});

test("audit: many wrong passwords become a few lines with their number", async () => {
  const { server, path } = audited({ password: "right" });
  await server.start();
  for (let connection = 0; connection < sized(2, 10); connection++) {
    const guesser = await Client.open({ port: server.port });
    for (let round = 0; round < 10; round++)
      await Promise.all(
        guesser.sendAll(Array.from({ length: 1000 }, (_, n) => ["AUTH", `guess${n}`])),
      );
    guesser.close();
  }
  await server.stop();
  const failed = linesOf(path).filter(({ code }) => code === "WRONGPASS");
  const count = failed.reduce((sum, line) => sum + Number(line.count ?? 1), 0);
  expect(count).toBe(sized(20_000, 100_000));
  expect(failed.length).toBeLessThan(40);
  expect(failed.at(-1)).toMatchObject({ from: "127.0.0.1", since: expect.any(String) });
});

test("audit: successful logins are recorded with --audit-logins", async () => {
  const { server, path } = audited({ password: "right", flags: ["--audit-logins", "on"] });
  await server.start();
  const client = await server.client();
  client.close();
  await server.stop();
  expect(linesOf(path).map(brief)).toEqual([
    "node start ok",
    "login auth ok",
    "node stop ok",
    "node end ok",
  ]);
});

test("audit: a renamed file is created again; a failed start is recorded", async () => {
  const { server, path } = audited();
  await server.start();
  const client = await server.client();
  await expect.poll(() => linesOf(path).length).toBe(1);
  renameSync(path, `${path}.old`);
  await client.call("FLUSHALL");
  client.close();
  await server.stop();
  expect(linesOf(`${path}.old`).map(brief)).toEqual(["node start ok"]);
  expect(linesOf(path).map(brief)).toEqual(["command flushall ok", "node stop ok", "node end ok"]);
  server.spec = "env:NOT_SET";
  expect((await server.refused()).status).toBe(1);
  expect(linesOf(path).map(brief).at(-1)).toBe("node start KEK_MISSING");
});

test("audit: a log that is not writable or in the data directory refuses the start", async () => {
  const folder = temporaryFolder();
  const dataDir = join(folder, "data");
  mkdirSync(dataDir);
  symlinkSync(dataDir, join(folder, "link"));
  symlinkSync("/dev/null", join(folder, "null"));
  const wrong = ["/proc/audit", folder, "data/a", "data/sub/a", "link/a", "null"];
  for (const path of wrong) {
    const flags = ["--audit-log", path.startsWith("/") ? path : join(folder, path)];
    const { status, output } = await new Server({ dataDir, flags }).refused();
    expect(output, path).toMatch(/\[AUDIT_LOG_UNUSABLE\].*--audit-log/);
    expect(status).toBe(1);
  }
  expect(readdirSync(dataDir)).toEqual([]);
  const server = await new Server({ dataDir, flags: ["--audit-log", "off"] }).start();
  expect((await server.stop()).output).toContain("the audit log is off");
});

test("audit: the library records the events of its process", async () => {
  const { server, path } = audited();
  const where = { dataDir: server.dataDir, stateDir, kek: server.spec, auditLog: path };
  const db = await open(where);
  await db.execute("FLUSHALL");
  await db.select(3).transaction([["SET", "k", "v"], ["FLUSHDB"]]);
  const { keyId } = await db.rotate("log");
  await expect(open(where)).rejects.toMatchObject({ code: "DATA_DIR_IN_USE" });
  await db.close();
  const lines = linesOf(path);
  expect(lines.map(brief)).toEqual([
    "node start ok",
    "command flushall ok",
    "command flushdb ok",
    "keys rotate ok",
    "node start DATA_DIR_IN_USE",
    "node stop ok",
    "node end ok",
  ]);
  for (const line of lines.slice(0, -1))
    expect(line).toMatchObject({ who: `process ${process.pid}`, from: "library" });
  expect(lines[2]).toMatchObject({ detail: { db: 3 } });
  expect(lines[3]).toMatchObject({ detail: { keyId, purpose: "log" } });
});

test("audit: several nodes can share a file, and its mode is not changed", async () => {
  const { server, path } = audited();
  await server.start();
  chmodSync(path, 0o640);
  const other = await new Server({ flags: ["--audit-log", path] }).start();
  const clients = await Promise.all([server.client(), other.client()]);
  await Promise.all(clients.map((client) => client.call("FLUSHALL")));
  for (const client of clients) client.close();
  await Promise.all([server.stop(), other.stop()]);
  const lines = linesOf(path);
  expect(new Set(lines.map(({ node }) => node)).size).toBe(2);
  expect(lines.map(brief).filter((line) => line === "command flushall ok")).toHaveLength(2);
  expect(statSync(path).mode & 0o777).toBe(0o640);
});

test("audit: commands of scripts are recorded, and verify finds a changed line", async () => {
  const { server, path } = audited();
  const client = await (await server.start()).client();
  await client.call("EVAL", "return redis.call('flushall')", "0");
  await client.call("ACL", "SETUSER", "default", "-flushdb");
  await client.send("EVAL", "return redis.call('flushdb')", "0");
  await server.stop();
  const text = readFileSync(path, "utf8");
  expect(text).toMatch(/"what":"flushall","result":"ok","detail":\{"script":true\}/);
  expect(text).toMatch(/"what":"flushdb","result":"failed","code":"NOPERM"/);
  const verify = () => runProgram(["audit", "verify", path]);
  expect(await verify()).toMatchObject({ status: 0, output: expect.stringMatching(/^INTACT/) });
  writeFileSync(path, text.replace("flushall", "flushdb"));
  expect(await verify()).toMatchObject({
    status: 3,
    output: expect.stringMatching(/:2: .*changed/),
  });
});

test("audit: signatures verify across a kill, a new peer key and a restore", async () => {
  const backup = ["--backup", temporaryFolder()];
  const { server, path } = audited({ flags: backup });
  const keys = new Set<string>();
  const keepKey = async () => keys.add(String((await server.status()).auditKey));
  const verify = (given = [...keys]) =>
    runProgram(["audit", "verify", path, "--public-key", given.join()]);
  await server.start();
  await keepKey();
  await server.kill();
  await server.start();
  expect(await server.run("keys", "rotate", "peer")).toMatchObject({ status: 0 });
  await keepKey();
  await server.stop();
  rmSync(server.dataDir, { recursive: true });
  expect(await server.run("backup", "restore", ...backup)).toMatchObject({ status: 0 });
  await server.start();
  await keepKey();
  await server.stop();
  expect(keys.size).toBe(3);
  const { status, output } = await verify();
  expect([status, output]).toEqual([0, expect.stringMatching(/^INTACT/)]);
  expect(output.match(/the end of its run is unknown/g)).toHaveLength(1);
  expect(await verify([...keys].slice(1))).toMatchObject({
    status: 3,
    output: expect.stringContaining("UNPROVEN"),
  });
});
