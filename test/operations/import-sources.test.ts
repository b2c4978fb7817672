// Goal: the data of Redis 8.8 and Valkey 9.1 arrives from every kind of source, the operator learns
// of each obstacle before the target loses anything, and `--compare` notices each difference.
// Method: the real servers with random commands, and the real program.
// @module-tag redis8
// @module-tag valkey

import { once } from "node:events";
import { appendFileSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  closers,
  ends,
  following,
  importer,
  library,
  node,
  type Source,
  say,
  startSource,
  target,
  write,
} from "../support/import.ts";
import { freePort } from "../support/server.ts";

test.each(["redis8", "valkey"] as const)("import: %s moves with its changes", async (peer) => {
  const source = await startSource(peer);
  await write(source, 1);
  await source.client.call("FUNCTION", "LOAD", library);
  await source.run("HSETEX timed PXAT 5000000000000 FIELDS 2 a 1 b 2");
  await following(source.url, "--flush");
  await write(source, 2);
  await source.run(
    "HSETEX later PXAT 4000000000000 FIELDS 1 a 1",
    "SET far 1 PXAT 253402300799000",
  );
  expect(await ends(0, source.url, "--finish", "--compare")).toContain("no difference");
  expect(await say(target, "HPEXPIRETIME later FIELDS 1 a")).toContain(":4000000000000");
  expect(await say(target, "PEXPIRETIME far")).toBe(":253402300799000");
});

test("import: append-only files arrive without an incomplete end", async () => {
  const source = await startSource(
    "redis8",
    "--appendonly",
    "yes",
    "--aof-timestamp-enabled",
    "yes",
  );
  await write(source, 3);
  await source.run("BGREWRITEAOF");
  await expect
    .poll(() => say(source.client, "INFO persistence"), { timeout: 60_000 })
    .toContain("aof_rewrite_in_progress:0");
  await write(source, 4);
  // The first expiry has passed when the import reads it.
  await source.run("MULTI", "SET kept 1 PX 1", "PERSIST kept", "EXEC");
  const directory = join(source.folder, "appendonlydir");
  const end = "*1\r\n$5\r\nMULTI\r\n*1\r\n$8\r\nFLUSHALL\r\n*2\r\n$3\r\nDEL";
  await source.run("CONFIG SET appendonly no");
  appendFileSync(join(directory, "appendonly.aof.2.incr.aof"), end);
  expect(await ends(1, directory, "--flush")).toMatch(/incomplete write.*IMPORT_INEXACT/s);
  await ends(0, source.url, "--compare");
});

test("import: obstacles are listed, and the target keeps its data until none is left", async () => {
  const source = await startSource("redis8");
  await source.run("ARSET array 0 x", "VADD vectors VALUES 2 1 2 e", "SET plain 1", "SAVE");
  for (const line of [
    "FLUSHALL",
    "SET own 1",
    "CONFIG SET maxmemory 1gb maxmemory-policy allkeys-lru",
  ])
    await say(target, line);
  const listed = await ends(1, source.url, "--check");
  for (const text of ['"array" in database 0: an array', "a vector set", "_FILLED", "_LIMITED"])
    expect(listed).toContain(text);
  await say(target, "CONFIG SET maxmemory 0");
  expect(await ends(1, source.url, "--flush")).toContain("IMPORT_DATA_UNSUPPORTED");
  expect(await say(target, "EXISTS own")).toBe(":1");
  const file = join(source.folder, "dump.rdb");
  const skipped = await ends(0, file, "--flush", "--skip-unsupported", "--compare");
  expect(skipped).toContain('skipped: key "vectors"');
  expect(await say(target, "DBSIZE")).toBe(":1");
});

test("import: a source with too many keys is refused before the target is emptied", async () => {
  const source = await startSource("redis8");
  await source.run("EVAL for\ti=1,14000\tdo\tredis.call('set',i,i)end 0");
  await say(target, "SET own 1");
  expect(await ends(0, source.url, "--check", "--flush")).toContain("the source fits");
  expect(await say(target, "CONFIG SET index-bytes-max 1mb")).toBe("+OK");
  await say(target, "SET own 2");
  const refusal = /IMPORT_TARGET_TOO_SMALL.*about 14000 keys and pages.*room for 13107/;
  expect(await ends(1, source.url, "--check", "--flush")).toMatch(refusal);
  expect(await ends(1, source.url, "--flush")).toMatch(refusal);
  expect(await say(target, "EXISTS own")).toBe(":1");
  await say(target, "CONFIG SET index-bytes-max 0");
});

test("import: the comparison names each key that differs", async () => {
  const source = await startSource("redis8");
  const stream = (key: string) => [
    ...[`XADD ${key} 1-1 a b`, `XGROUP CREATE ${key} g 0`, `XREADGROUP GROUP g c STREAMS ${key} >`],
  ];
  const cases: Record<string, [made: string[], changed: string]> = {
    string: [["SET string 1"], "SET string 2"],
    gone: [["SET gone 1"], "DEL gone"],
    extra: [[], "SET extra 1"],
    expiry: [["SET expiry 1 EX 9000"], "EXPIRE expiry 9999"],
    type: [["SADD type 1"], "SET type 1"],
    list: [["RPUSH list a b"], "LMOVE list list LEFT RIGHT"],
    set: [["SADD set a"], "SADD set b"],
    score: [["ZADD score 1 a"], "ZINCRBY score 0.5 a"],
    field: [["HSETEX field EX 9000 FIELDS 1 a 1"], "HPERSIST field FIELDS 1 a"],
    acked: [stream("acked"), "XACK acked g 1-1"],
    claimed: [stream("claimed"), "XCLAIM claimed g c 0 1-1"],
  };
  await source.run(...Object.values(cases).flatMap(([made]) => made), "SET same 1");
  await source.client.call("FUNCTION", "LOAD", library);
  await ends(0, source.url, "--flush", "--finish", "--compare");
  for (const [, changed] of Object.values(cases)) await say(target, changed);
  await say(target, "FUNCTION FLUSH");
  const output = await ends(1, source.url, "--compare");
  const named = [...output.matchAll(/(?:key|library) "(\w+)"/g)].map(([, name]) => name);
  expect(named.sort()).toEqual([...Object.keys(cases), "one"].sort());
});

/** Redis 7.0 executes the last command, and the node refuses it. */
const lowerId = (key: string) => [
  ...[`XADD ${key} 1-1 a b`, `XADD ${key} 9-1 a b`, `XDEL ${key} 9-1`, `XSETID ${key} 2-1`],
];

test("import: keys of refused commands are read again", { tags: "redis" }, async () => {
  const source = await startSource("redis");
  const members = Array.from({ length: 3000 }, (_, n) => `${n}`.padEnd(100, "x")).join(" ");
  await source.run("SELECT 7", `SADD large ${members}`, "SADD ties a b c d e f g h");
  const first = await following(source.url, "--flush");
  await say(target, "CONFIG SET work-budget 1000000");
  closers.push(() => say(target, "CONFIG SET work-budget 2147483647"));
  // The source is ahead of the target when it is asked for a key.
  for (let n = 0; n < 100; n++)
    await source.run(
      ...(n % 10 === 0 ? [...lowerId(`s${n}`), `XADD s${n} 3-1 a b`, `RENAME s${n} t${n}`] : []),
      ...(n === 20 ? ["SORT ties BY none* ALPHA STORE list", "EXPIRE list 9000"] : []),
      ...[`RPUSH list ${n}`, "LMOVE list other LEFT RIGHT"],
    );
  await source.run("MULTI", "SUNIONSTORE union large ties", ...lowerId("moved"), "EXEC");
  await source.run("MOVE moved 8", "SWAPDB 8 9");
  await ends(0, source.url, "--finish", "--compare");
  expect((await first.ended).output).toContain("IMPORT_TAKEN_OVER");
});

test("import: a refusal counts although the import never saw it", { tags: "redis" }, async () => {
  const source = await startSource("redis");
  // The node gets the transaction, and its reply is lost.
  const proxy = createServer((client) => {
    const server = connect(node.port, "127.0.0.1");
    client.pipe(server);
    server.on("data", (bytes) => (bytes.includes("XSETID") ? server.end() : client.write(bytes)));
    for (const one of [client, server]) one.on("error", () => {}).on("close", () => client.end());
  }).listen(0, "127.0.0.1");
  closers.push(() => proxy.close());
  await once(proxy, "listening");
  const to = `redis://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const first = await following(source.url, "--flush", "--to", to);
  await source.run("MULTI", ...lowerId("stream"), "EXEC");
  await expect.poll(() => say(target, "EXISTS stream"), { timeout: 60_000 }).toBe(":1");
  first.signal("SIGKILL");
  await ends(0, source.url, "--finish", "--compare");
});

test("import: it says that it lacks the right to DUMP", { tags: "redis" }, async () => {
  const source = await startSource("redis");
  await source.run("ACL SETUSER default -dump");
  const first = await following(source.url, "--flush");
  await source.run(...lowerId("stream"));
  expect((await first.ended).output).toContain("IMPORT_DUMP_REFUSED");
  await source.run("ACL SETUSER default +dump");
  importer(source.url);
  // The next process has no reason to read the key again.
  const record = () => say(target, "GET strongroom:import");
  await expect.poll(record, { timeout: 60_000 }).toContain('"doubts":[],"unconfirmed":[]');
  expect(await say(target, "XINFO STREAM stream")).toContain("2-1");
});

test("import: files name the keys of refused commands", { tags: "redis" }, async () => {
  const source = await startSource("redis", "--appendonly", "yes", "--appendfsync", "always");
  await source.run(...lowerId("a"), "COPY a b", ...lowerId("c"), "DEL c", "INCR d");
  const refused = await ends(1, source.folder, "--flush");
  expect(refused.match(/(?<=unsupported: key ")\w/g)).toEqual(["a", "b"]);
  await ends(0, source.folder, "--skip-unsupported");
  expect(await say(target, "KEYS *")).toBe("*1\r\n$1\r\nd");
  expect(await say(target, "GET d")).toBe("$1\r\n1");
});

test("import: a wrong address changes nothing, and stops no other import", async () => {
  const source = await startSource("redis8");
  const other = await startSource("redis8");
  await source.run("SET a 1");
  expect(await ends(1, source.url, "--flush", "--to", source.url)).toContain("_TARGET_FOREIGN");
  const first = await following(source.url, "--flush");
  // Both servers are at the same position, like one that has restarted without its data.
  expect(await ends(1, other.url, "--finish")).toContain("IMPORT_CHANGES_MISSING");
  await source.run("INCR a");
  await expect.poll(() => say(target, "GET a"), { timeout: 60_000 }).toBe("$1\r\n2");
  expect(first.alive).toBe(true);
});

test("import: it stays one byte behind, so that FAILOVER does not choose it", async () => {
  const source = await startSource("redis8", "--repl-ping-replica-period", "9000");
  await following(source.url, "--flush");
  await source.run("SET a 1");
  const lag = async (): Promise<number> => {
    const info = await say(source.client, "INFO replication");
    const [, reported, newest] = /,offset=(\d+).*master_repl_offset:(\d+)/s.exec(info) ?? [];
    return Number(newest) - Number(reported);
  };
  await expect.poll(lag, { timeout: 60_000 }).toBe(1);
});

test("import: the only master of a cluster must keep its slots", async () => {
  const flags = ["--cluster-enabled", "yes", "--cluster-port", `${await freePort()}`];
  const source = await startSource("redis8", ...flags);
  await source.run("CLUSTER ADDSLOTSRANGE 0 16383");
  await following(source.url, "--flush");
  await source.run("CLUSTER DELSLOTS 5");
  expect(await ends(1, source.url, "--finish")).toContain("IMPORT_SLOTS_MOVED");
});

test("import: MIGRATE sends Redis 7.0 forms that it knows", { tags: "redis" }, async () => {
  const old = await startSource("redis", "--sanitize-dump-payload", "yes");
  const made = ["SADD set a b", `RPUSH list a ${"x".repeat(16_378)} b`, "XADD stream 1-1 a b"];
  const read = ["XGROUP CREATE stream g 0", "XREADGROUP GROUP g c STREAMS stream >"];
  for (const line of ["FLUSHALL", ...made, ...read, "XGROUP CREATECONSUMER stream g d"])
    await say(target, line);
  const looks = ["DEBUG DIGEST-VALUE set list stream", "XPENDING stream g"];
  const expected = await Promise.all(looks.map((line) => say(target, line)));
  expect(await say(target, `MIGRATE 127.0.0.1 ${old.port}  0 60000 KEYS set list stream`)).toBe(
    "+OK",
  );
  expect(await old.run(...looks)).toEqual(expected);
});

test("import: all masters of a cluster move, and each empties only its own slots", async () => {
  const masters: Source[] = [];
  let bus = 0;
  for (const range of ["0 8000", "8001 16383"]) {
    bus = await freePort();
    masters.push(
      await startSource("redis8", "--cluster-enabled", "yes", "--cluster-port", `${bus}`),
    );
    await masters[masters.length - 1].run(`CLUSTER ADDSLOTSRANGE ${range}`);
  }
  const [low, high] = masters;
  await low.run(`CLUSTER MEET 127.0.0.1 ${high.port} ${bus}`);
  for (const { client } of masters)
    await expect.poll(() => say(client, "CLUSTER INFO"), { timeout: 60_000 }).toContain("state:ok");
  await low.run("SET b 1");
  await high.run("SET a 1");
  expect(await ends(0, low.url, "--check", "--flush")).toContain("target is in standalone mode");
  await following(low.url, "--flush");
  await low.run("FLUSHALL", "INCR {b}2");
  await high.run("INCR a");
  for (const { client } of masters) await client.call("FUNCTION", "LOAD", library);
  await ends(0, high.url, "--finish", "--compare");
  expect((await say(target, "MGET a b {b}2")).split("\r\n").join(" ")).toBe("*3 $1 2 $-1 $1 1");
  expect(await say(target, "DBSIZE")).toBe(":2");
});

test("import: a delivery count that Redis does not replicate is only a warning", async () => {
  const source = await startSource("redis8");
  await source.run("XADD s 1-1 a b", "XGROUP CREATE s g 0", "XREADGROUP GROUP g c STREAMS s >");
  await following(source.url, "--flush");
  await source.run("XREADGROUP GROUP g c STREAMS s 0");
  await ends(0, source.url, "--finish");
  await say(target, "XCLAIM s g c 0 1-1 RETRYCOUNT 7");
  expect(await ends(0, source.url, "--compare")).toContain('warning: key "s"');
});
