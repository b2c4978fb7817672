// Goal: an operator gets data back with the commands of docs/operations/restore.md, from the backup
// of a real node. Other programs can read the backup and its export.
import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  watch,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { flipBit } from "../../src/formats/files/testing/bytes.ts";
import { until } from "../../src/platform/testing/wait.ts";
import { type Peer, startPeer } from "../support/peers.ts";
import { startProgram } from "../support/program.ts";
import { python } from "../support/python.ts";
import { Client } from "../support/resp.ts";
import { root, Server, temporaryFolder, writeKek } from "../support/server.ts";

const folder = temporaryFolder();
const destination = join(folder, "backup");
const server = new Server({ flags: ["--backup", destination] });
const rdb = join(folder, "export", "dump.rdb");

const library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)";
/** Larger than the size up to which an export holds a collection in memory. */
const many = Array.from({ length: 1200 }, (_, n) => `${n}`.padEnd(1000, "."));
const writes = [
  ["SET", "greeting", "hello", "PXAT", "4102444800123"],
  ["RPUSH", "list", "a", "7"],
  ["HSET", "hash", "field", "value"],
  ["SADD", "set", "1", "two"],
  ["ZADD", "scores", "1.5", "a", "-inf", "b"],
  ["XADD", "stream", "1-1", "field", "value"],
  ["XGROUP", "CREATE", "stream", "readers", "0"],
  ["XREADGROUP", "GROUP", "readers", "ada", "STREAMS", "stream", ">"],
  ["FUNCTION", "LOAD", library],
  ["SELECT", "9"],
  ["RPUSH", "list", ...many],
  ["SADD", "set", ...many],
  ["HSET", "hash", ...many.flatMap((one, n) => [`${n}`, one])],
  ...[1, 2, 3].map((n) => ["XADD", "stream", `${n}-1`, "field", "v".repeat(500_000)]),
  ["XDEL", "stream", "2-1"],
  ["XADD", "stream", "4-1", "field", "w".repeat(500_000)],
  ["XGROUP", "CREATE", "stream", "readers", "0"],
  ["XREADGROUP", "GROUP", "readers", "bob", "COUNT", "1", "STREAMS", "stream", ">"],
  ["ZADD", "scores", ...many.flatMap((one, n) => [`${n / 7}`, one])],
];
const ofCollections = [
  ["DBSIZE"],
  ["XRANGE", "stream", "-", "+"],
  ["XPENDING", "stream", "readers"],
  ["LRANGE", "list", "0", "-1"],
  ["SORT_RO", "set", "ALPHA"],
  ["HLEN", "hash"],
  ["HMGET", "hash", "field", "0", "1199"],
  ["ZRANGEBYSCORE", "scores", "-inf", "100"],
];
const reads = [
  ["SELECT", "0"],
  ["GET", "greeting"],
  ["PEXPIRETIME", "greeting"],
  ["FCALL", "one", "0"],
  ...ofCollections,
  ["SELECT", "9"],
  ...ofCollections,
];

const expiries = ["0", "9"].flatMap((db) => [
  ["SELECT", db],
  ["HPEXPIRETIME", "hash", "FIELDS", "3", "field", "7", "8"],
]);

async function replies(client: Client, commands: readonly string[][]): Promise<unknown[]> {
  const all: unknown[] = [];
  for (const [name, ...args] of commands) all.push(await client.call(name, ...args));
  client.close();
  return all;
}

async function backup(...args: string[]) {
  const given = args.includes("--backup") ? [] : ["--backup", destination];
  const keks = args.includes("--kek") ? [] : ["--kek", server.spec];
  const run = startProgram(["backup", ...args, ...given, ...keks]);
  return { ...(await run.ended), json: () => JSON.parse(run.printed) };
}

let expected: unknown[];
let withExpiries: unknown[];
/** The entry after the state that `expected` describes. */
let changed: number;
let flush: { index: number; time: string; timeline: string };

beforeAll(async () => {
  await server.start();
  const info = async () => String(await replies(await server.client(), [["INFO", "persistence"]]));
  await until(async () => (await info()).includes("backup_state:current"));
  await replies(await server.client(), writes);
  expected = await replies(await server.client(), reads);
  const expire = ["HPEXPIREAT", "hash", "4102444800456", "FIELDS", "2", "field", "7"];
  await replies(await server.client(), [["PERSIST", "greeting"], expire, ["SELECT", "9"], expire]);
  withExpiries = await replies(await server.client(), [...expiries, ...reads]);
  await replies(await server.client(), [["FLUSHALL"]]);
  await server.stop();
  [flush] = (await backup("find", "flushall", "--json")).json().matches;
  changed = (await backup("find", "PERSIST", "greeting", "--json")).json().matches[0].index;
});

test("a FLUSHALL is found and undone, and the directory passes its own check", async () => {
  const restored = new Server({ kek: server.kek });
  const args = ["restore", "--data-dir", restored.dataDir, "--before", `${flush.index}`];
  const { status, output } = await backup(...args);
  expect([status, output]).toEqual([0, expect.stringContaining("restored 11 keys")]);
  expect((await restored.run("verify")).output).toContain("no corruption found");
  await restored.start();
  expect(await replies(await restored.client(), [...expiries, ...reads])).toEqual(withExpiries);
  await restored.stop();
});

test("a drill changes nothing, leaves nothing, and its node reports it", async () => {
  const workDir = temporaryFolder();
  const copy = join(temporaryFolder(), "backup");
  const node = await new Server({ flags: ["--backup", copy] }).start();
  await replies(await node.client(), [["SET", "a", "1"]]);
  await until(async () => (await node.run("status")).output.includes("restores"));
  await node.stop();
  const files = () => readdirSync(copy, { recursive: true });
  const before = files();
  const drill = (...more: string[]) =>
    backup("drill", "--backup", copy, "--kek", node.spec, ...more);
  expect((await drill("--work-dir", copy)).output).toContain("must be outside");
  const { status, output } = await drill("--work-dir", workDir);
  expect([status, output]).toEqual([0, expect.stringContaining("restored 1 keys in")]);
  expect([files(), readdirSync(workDir)]).toEqual([before, []]);
  await node.start();
  expect((await node.run("status")).output).toMatch(/last drill +20\d\d-/);
  const mistyped = await node.run("verify", "--kek", `file:${workDir}/missing`);
  expect([mistyped.status, mistyped.output]).toEqual([1, expect.stringContaining("KEK_MISSING")]);
  expect((await node.run("verify")).status).toBe(0);
  await node.stop();
  for (const name of files()) if (name.includes("data/")) writeFileSync(join(copy, `${name}`), "x");
  expect((await drill("--work-dir", workDir)).status).toBe(1);
  expect(readdirSync(workDir)).toEqual([]);
});

test("nothing is restored or exported to where others can read or redirect it", async () => {
  const shared = temporaryFolder();
  const own = temporaryFolder();
  symlinkSync(destination, join(shared, "mount"));
  symlinkSync(own, join(shared, "linked.rdb.restoring"));
  const refused = [
    ["restore", "--data-dir", join(shared, "mount", "restored")],
    ["export", "--rdb", join(destination, "dump.rdb")],
    ["export", "--rdb", join(server.dataDir, "dump.rdb"), "--data-dir", server.dataDir],
    ["export", "--rdb", join(shared, "linked.rdb")],
  ];
  // Only root can create a directory that belongs to another user.
  if (process.geteuid?.() === 0) {
    chmodSync(shared, 0o1777);
    mkdirSync(join(shared, "planted"));
    chownSync(join(shared, "planted"), 12345, 12345);
    refused.push(["restore", "--data-dir", join(shared, "planted")]);
  }
  for (const { status, output } of await Promise.all(refused.map((args) => backup(...args))))
    expect([status, output]).toEqual([1, expect.stringContaining("RESTORE_TARGET_UNSAFE")]);
});

test.for(["SIGINT", "SIGHUP"] as const)("a drill leaves nothing after %s", async (signal) => {
  const workDir = temporaryFolder();
  const args = ["--backup", destination, "--kek", server.spec, "--work-dir", workDir];
  const run = startProgram(["backup", "drill", ...args]);
  const watcher = watch(workDir, () => {
    watcher.close();
    run.signal(signal);
  });
  expect((await run.ended).output).toContain("RESTORE_INTERRUPTED");
  expect(readdirSync(workDir)).toEqual([]);
});

let exported: Promise<void> | undefined;

async function exportOnce(): Promise<void> {
  mkdirSync(join(folder, "export"));
  const { output } = await backup("export", "--rdb", rdb, "--before", `${changed}`);
  expect(output).toContain("11 keys, 1 libraries");
  expect(readdirSync(join(folder, "export"))).toEqual(["dump.rdb"]);
  expect(statSync(rdb).mode & 0o777).toBe(0o600);
}

for (const peer of ["redis", "redis8", "valkey"] satisfies Peer[])
  test(`${peer} loads an export`, { tags: peer }, async () => {
    exported ??= exportOnce();
    await exported;
    const running = await startPeer(peer, ["--dir", join(folder, "export")]);
    expect(await replies(await Client.open({ port: running.port }), reads)).toEqual(expected);
    await running.stop();
  });

for (const [peer, dialect] of [
  ["redis8", "redis"],
  ["valkey", "valkey"],
] as const)
  test(`${peer} loads an export with fields that expire`, { tags: peer }, async () => {
    const directory = temporaryFolder();
    const file = ["--rdb", join(directory, "dump.rdb"), "--for", dialect];
    expect((await backup("export", ...file, "--before", `${flush.index}`)).status).toBe(0);
    const running = await startPeer(peer, ["--dir", directory]);
    const client = await Client.open({ port: running.port });
    expect(await replies(client, [...expiries, ...reads])).toEqual(withExpiries);
    await running.stop();
  });

test("the formats are enough to read a backup", { tags: "python" }, () => {
  const args = [join(root, "test/security/decrypt.py"), server.kek, destination, "--backup"];
  const output = execFileSync(python, args, { maxBuffer: 1 << 28, stdio: "pipe" }).toString();
  const lines = output.trimEnd().split("\n");
  const items = lines.map((line) => JSON.parse(line));
  expect(items.find(({ log }) => log === flush.index)).toMatchObject({
    at: Date.parse(flush.time),
    commands: [{ code: 0x0402 }],
  });
  expect(items.some(({ base }) => base > 0)).toBe(true);
  expect(output).toContain('"greeting", "hello"');
});

test("an old timeline gets another KEK, reports its corruption, and is deleted", async () => {
  const copy = join(folder, "copy");
  const kek = join(folder, "kek");
  cpSync(destination, copy, { recursive: true });
  writeKek(kek);
  const there = ["--backup", copy, "--kek", `file:${kek}`];
  const refused = await backup("list", ...there);
  expect(refused).toMatchObject({ status: 1, output: expect.stringContaining("KEK_WRONG") });
  await backup("rewrap", flush.timeline, ...there, "--kek", server.spec);
  const [{ periods }] = (await backup("list", "--json", ...there)).json().timelines;
  expect(periods[0].to.index).toBeGreaterThanOrEqual(flush.index);
  const data = `0/${flush.timeline}/data`;
  const part = `${data}/${readdirSync(join(copy, data))[0]}`;
  writeFileSync(
    join(copy, part),
    flipBit(readFileSync(join(copy, part)), 8 * "STRMPART\x01".length),
  );
  const corruption = await backup("verify", "--full", ...there);
  expect(corruption).toMatchObject({ status: 1, output: expect.stringContaining(part) });
  const outsider = join(folder, "outsider");
  writeKek(outsider);
  const wrongKek = ["--backup", copy, "--kek", `file:${outsider}`, "--yes"];
  expect((await backup("delete", flush.timeline, ...wrongKek)).output).toContain("KEK_WRONG");
  const unconfirmed = await backup("delete", flush.timeline, ...there);
  expect(unconfirmed.status).not.toBe(0);
  expect(unconfirmed.output).toMatch(/the original database, last written at .* by node /);
  expect((await backup("delete", flush.timeline, ...there, "--yes")).status).toBe(0);
  expect(existsSync(join(copy, "0"))).toBe(false);
  rmSync(copy, { recursive: true });
});

test("restore: it warns that the original may be running, unless that has stopped", async () => {
  const flags = ["--backup", join(folder, "live")];
  const original = new Server({ flags });
  const restore = () => new Server({ kek: original.kek }).run("backup", "restore", ...flags);
  await original.start();
  await until(async () => (await restore()).output.includes("the original may still be running"));
  await original.stop();
  const { status, output } = await restore();
  expect([status, output.includes("may still be running")]).toEqual([0, false]);
});
