// Goal: the target gets exactly the effects that the source had, and the position after each part
// matches the source's.
// Method: feed in commands as redis-server 7.0 and older versions send them to replicas.
import { expect, test } from "vitest";
import { encodeRequest } from "../../resp/requests.ts";
import { sealParts } from "../../state/commands/rdb/payload.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { Findings } from "../findings.ts";
import { wholeShard } from "../shards.ts";
import type { Route } from "../target.ts";
import { silent } from "../testing/rdb.ts";
import { expiryShiftMs } from "../times.ts";
import { ChangeReader } from "./changes.ts";

const nowMs = 1_000_000;
const at = (ms: number): string => String(ms + expiryShiftMs);
const encode = (line: string): Buffer => encodeRequest(...line.split(" "));
const group = wholeShard({ host: "", port: 0, tls: null, login: [] });
const whole: Route = { group, source: group, recordKey: "", databaseCount: 256, skips: false };

const readerOf = (route = whole, position = 0): ChangeReader =>
  new ChangeReader({ position, database: 0 }, route, new Findings(silent, route.skips));

function changesIn(route: Route, ...lines: string[]): string[] {
  const parts = readerOf(route).add(Buffer.concat(lines.map(encode)), nowMs);
  return parts.flatMap(({ commands }) => commands.map((words) => words.join(" ")));
}

const changesOf = (...lines: string[]): string[] => changesIn(whole, ...lines);

test.each([
  ["SET k v PXAT 5000", `SET k v PXAT ${at(5000)}`],
  ["SET k PX", "SET k PX"],
  ["set k px ex 10", `set k px PXAT ${at(nowMs + 10_000)}`],
  ["SET k v KEEPTTL", "SET k v KEEPTTL"],
  ["PEXPIREAT k 5000 GT", `PEXPIREAT k ${at(5000)}`],
  ["EXPIRE k 5", `PEXPIREAT k ${at(nowMs + 5000)}`],
  ["EXPIREAT k 5", `PEXPIREAT k ${at(5000)}`],
  ["SETEX k 5 v", `SET k v PXAT ${at(nowMs + 5000)}`],
  ["GETEX k EXAT 5", `GETEX k PXAT ${at(5000)}`],
  ["RESTORE k 0 x", "RESTORE k 0 x"],
  ["RESTORE k 7 x REPLACE", `RESTORE k ${at(nowMs + 7)} x REPLACE ABSTTL`],
  ["RESTORE k 7 x ABSTTL", `RESTORE k ${at(7)} x ABSTTL`],
  ["XADD k MAXLEN = 5 LIMIT 9 1-1 limit 9", "XADD k MAXLEN = 5 1-1 limit 9"],
  ["XADD k NOMKSTREAM MINID 5 1-1 LIMIT 9", "XADD k NOMKSTREAM MINID 5 1-1 LIMIT 9"],
  ["XADD k 1-1 maxlen 5", "XADD k 1-1 maxlen 5"],
  ["XTRIM k MINID = 5 LIMIT 9", "XTRIM k MINID = 5"],
  ["XADD k ACKED LIMIT 9 MAXLEN = 3 1-1 a b", "XADD k ACKED MAXLEN = 3 1-1 a b"],
  ["SET k v IFEQ px PXAT 7", `SET k v IFEQ px PXAT ${at(7)}`],
  ["SET k v PXAT 253402300799000", "SET k v PXAT 253402300799000"],
  ["PEXPIREAT k 9223372036854775807", `PEXPIREAT k ${Number.MAX_SAFE_INTEGER}`],
  ["MSETEX 2 a 1 ex 2 NX PXAT 7", `MSETEX 2 a 1 ex 2 NX PXAT ${at(7)}`],
  ["HSETEX k FIELDS 1 px 4 PXAT 7", `HSETEX k FIELDS 1 px 4 PXAT ${at(7)}`],
  ["HPEXPIREAT k 7 GT FIELDS 1 a", `HPEXPIREAT k ${at(7)} FIELDS 1 a`],
  ["HPEXPIREAT k 7 GT FIELDS 2 a b", `HPEXPIREAT k ${at(7)} GT FIELDS 2 a b`],
  ["HGETDEL k fealds 2 a b", "HDEL k a b"],
  ["HSETEX k PXAT 5 PXAT 7 FIELDS 1 a b", `HSETEX k PXAT ${at(7)} FIELDS 1 a b`],
  ["DEL k", "DEL k"],
])("changes: %s", (sent, applied) => {
  expect(changesOf(sent)).toEqual([applied]);
});

test("changes: a transaction of the source stays whole, wherever the bytes are split", () => {
  const lines = ["SELECT 3", "INCR a", "MULTI", "INCR b", "SELECT 4", "PING", "INCR c", "EXEC"];
  const bytes = Buffer.concat([Buffer.from("#TS:17\r\n"), ...lines.map(encode)]);
  for (let split = 0; split <= bytes.length; split++) {
    const reader = readerOf(whole, 100);
    const parts = [bytes.subarray(0, split), bytes.subarray(split)].flatMap((some) =>
      reader.add(some, nowMs),
    );
    const commands = parts.map((part) => part.commands.map((words) => words.join(" ")));
    expect(commands).toEqual([[], ["SELECT 3"], ["INCR a"], ["INCR b", "SELECT 4", "INCR c"]]);
    expect(parts.at(-1)).toMatchObject({ position: 100 + bytes.length, database: 4 });
  }
});

test("changes: an idempotent XADD keeps its id, and a repeated one adds nothing", () => {
  expect(changesOf("XADD k IDMP p m MAXLEN 0 5-0 a b", "XADD k IDMP p m * a b")).toEqual([
    "XADD k 5-0 a b",
    "XIDMPRECORD k p m 5-0",
    "XTRIM k MAXLEN 0",
  ]);
});

test("changes: a command without its arguments is corruption", () => {
  for (const line of ["HGETDEL", "MSETEX 1", "SELECT", "SELECT 01", "SELECT 1 2"])
    expect(() => changesOf(line), line).toThrow("IMPORT_DATA_DAMAGED");
});

test("changes: a group gets its own keys, and a master must keep its slots", () => {
  const slots = new Uint8Array(16_384).fill(1, slotOf(Buffer.from("a")));
  const divided = { ...whole, group: { ...group, slots }, databaseCount: 1 };
  const lines = ["INCR a", "INCR b", "MSETNX b 1 a 2", "DEL a b", "XGROUP DESTROY b a", "FLUSHALL"];
  expect(changesIn(divided, ...lines)).toEqual(["INCR a", "SET a 2", "DEL a", "FLUSHALL"]);
  expect(changesIn(divided, "JSON.MSET b $ 1 a $ 2")).toEqual(["JSON.MSET a $ 2"]);
  expect(() => changesIn(divided, "RENAME a b")).toThrow("different hash slots");
  expect(() => changesIn(divided, "MSET b 1 a")).toThrow("IMPORT_DATA_DAMAGED");
  expect(() => changesIn(divided, "SELECT 1", "INCR a")).toThrow("database other than 0");
  for (const line of ["INCR b", "RESTORE-ASKING a 0 x"])
    expect(() => changesIn({ ...whole, source: { slots } }, line)).toThrow("IMPORT_SLOTS_MOVED");
});

test("changes: a skipped value leaves no older one behind", () => {
  const lines = ["ARSET a 0 x", "RENAME a b", "RESTORE c 0 \x1c REPLACE", "MOVE d 300"];
  expect(changesIn({ ...whole, skips: true }, ...lines)).toEqual([
    ...["UNLINK b", "RENAME a b", "UNLINK c", "UNLINK d"],
  ]);
});

test("changes: a Bloom filter of Valkey is refused, although its commands exist here", () => {
  expect(changesOf("BF.INSERT k ITEMS SEED")).toEqual(["BF.INSERT k ITEMS SEED"]);
  const created = "BF.INSERT k CAPACITY 100 TIGHTENING 0.5 SEED x ITEMS a";
  expect(() => changesOf(created)).toThrow("a Bloom filter of Valkey");
  expect(changesIn({ ...whole, skips: true }, created, "BF.ADD k b")).toEqual([]);
});

test("changes: the source cannot change settings, users or anything else beside data", () => {
  const forbidden = ["CONFIG SET requirepass x", "ACL SETUSER x on", "DEBUG RELOAD", "SHUTDOWN"];
  forbidden.push("MIGRATE host 1 k 0 9 COPY");
  for (const line of [...forbidden, "CLIENT KILL TYPE normal", "CF.ADD k 1", "GET k", "ACL"])
    expect(() => changesOf(line), line).toThrow("IMPORT_DATA_UNSUPPORTED");
  for (const line of [
    "XGROUP CREATE k g 0",
    "FUNCTION FLUSH",
    "PFCOUNT k",
    "SWAPDB 0 1",
    "SCRIPT x",
  ])
    expect(changesOf(line)).toEqual([line]);
});

test("changes: commands for search indexes are left out, and a file import says so", () => {
  const lines = ["FT.CREATE i SCHEMA g TAG", "_FT._CREATEIFNX i SCHEMA g TAG", "FT._ALIASDELIFX a"];
  expect(changesOf(...lines, "FT._DROPINDEXIFX i _FORCEKEEPDOCS", "DEL k")).toEqual(["DEL k"]);
  const listed: string[] = [];
  const findings = new Findings({ ...silent, list: (line) => void listed.push(line) }, false);
  new ChangeReader({ position: 0, database: 0 }, whole, findings).add(encode(lines[0]), nowMs);
  expect(listed).toEqual([expect.stringMatching(/^left out: any search indexes/)]);
});

test("changes: a newer payload gets a known version, unless it is corrupted or unreadable", () => {
  const payload = (type: number, version: number) => sealParts([Buffer.of(type, 1, 118)], version);
  const sent = (...words: (string | Buffer)[]) =>
    readerOf()
      .add(encodeRequest(...words), nowMs)[0]
      .commands[0].at(-1);
  expect(sent("RESTORE", "k", "0", payload(0, 15))).toEqual(payload(0, 14));
  expect(sent("RESTORE", "k", "0", payload(0, 81))).toEqual(payload(0, 80));
  expect(sent("FUNCTION", "RESTORE", payload(245, 15))).toEqual(payload(245, 14));
  const corrupted = payload(0, 15).fill(0, 2, 3);
  expect(sent("RESTORE", "k", "0", corrupted)).toEqual(corrupted);
  expect(() => sent("RESTORE", "k", "0", payload(29, 15))).toThrow("a compact hash");
});

test("changes: one with an argument that the target would refuse names its key", () => {
  const listed: string[] = [];
  const read = (line: string, skips: boolean) => {
    const findings = new Findings({ ...silent, list: (text) => listed.push(text) }, skips);
    findings.valueBytesMax = 5;
    const reader = new ChangeReader({ position: 0, database: 0 }, whole, findings);
    return reader.add(encode(line), nowMs)[0].commands.map((words) => words.join(" "));
  };
  expect(read("SET k 12345", false)).toEqual(["SET k 12345"]);
  expect(() => read("SET k 123456", false)).toThrow(/IMPORT_DATA_UNSUPPORTED/);
  expect(read("MSET a 1 b 123456", true)).toEqual(["UNLINK a", "UNLINK b"]);
  expect(listed.map((line) => line.split(" in ")[0])).toEqual([
    'unsupported: key "k"',
    'skipped: key "a"',
    'skipped: key "b"',
  ]);
});
