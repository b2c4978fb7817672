// Goal: an RDB file produces the same keys however it arrives and whether or not values are split,
// and a corrupted file is rejected.
// Method: use DUMP values of every type, whose encoders are compared with redis-server elsewhere.
import { expect, test } from "vitest";
import { listpackOf } from "../../state/commands/rdb/listpack.ts";
import { encodeLength, encodeString } from "../../state/commands/rdb/strings.ts";
import { Database, databaseRow, rdbFile } from "../testing/rdb.ts";

const names = (count: number, name = "n"): string[] =>
  Array.from({ length: count }, (_, n) => `${name}${n}`);
const pairs = (count: number): string[] => names(count).flatMap((name, n) => [name, `${n * 7}`]);

function sample(): Database {
  const database = new Database();
  database.call("SET", "string", "abc".repeat(50));
  database.call("SET", "number", "-12345");
  database.call("RPUSH", "list", ...names(900), "x".repeat(9000));
  database.call("SADD", "integers", "1", "70000", "-5");
  database.call("SADD", "set", ...names(700));
  database.call("HSET", "small hash", ...pairs(5));
  database.call("HSET", "hash", ...pairs(600));
  database.call("ZADD", "small sorted set", "1.5", "a", "-inf", "b");
  database.call("ZADD", "sorted set", ...names(300).flatMap((name, n) => [`${n / 7}`, name]));
  for (let n = 1; n < 250; n++) database.call("XADD", "stream", `${n}-${n}`, "f", `${n}`, "g", "h");
  database.call("XDEL", "stream", "20-20", "249-249");
  database.call("XGROUP", "CREATE", "stream", "group", "5-5", "ENTRIESREAD", "5");
  database.call("XGROUP", "CREATECONSUMER", "stream", "group", "idle");
  database.call("XREADGROUP", "GROUP", "group", "one", "COUNT", "9", "STREAMS", "stream", ">");
  database.call("XREADGROUP", "GROUP", "group", "two", "COUNT", "3", "STREAMS", "stream", ">");
  database.call("XDEL", "stream", "9-9");
  database.call("XTRIM", "stream", "MINID", "8");
  database.call("HSET", "timed", ...pairs(600));
  database.call("HPEXPIREAT", "timed", "5000000000000", "FIELDS", "2", "n1", "n599");
  database.call("XADD", "empty stream", "5-5", "a", "b");
  database.call("XDEL", "empty stream", "5-5");
  database.call("JSON.SET", "document", "$", `{"id":18446744073709551615,"a":[1.0]}`);
  database.call("BF.MADD", "filter", ...names(400));
  return database;
}

const keys = [
  ...["string", "number", "list", "integers", "set", "small hash", "hash", "small sorted set"],
  ...["sorted set", "stream", "empty stream", "timed", "document", "filter"],
];
const source = sample();
const expirySoon = Buffer.concat([Buffer.from([253]), Buffer.alloc(4, 0x7f)]);
const note = Buffer.concat([
  Buffer.from([250]),
  ...["a", "b"].map((w) => encodeString(Buffer.from(w))),
]);
const rows = [
  ...[note, databaseRow(3), Buffer.from([251, 11, 1]), ...keys.map((key) => source.row(key))],
  ...[databaseRow(9), expirySoon, Buffer.from([249, 5]), source.row("list")],
];
const file = rdbFile(rows);

/** The parts of a key that clients can see. */
function view(database: Database, key: string): unknown {
  const type = database.call("TYPE", key);
  if (key === "timed")
    return ["HMGET", "HPEXPIRETIME"].map((name) =>
      database.call(name, key, ...(name === "HMGET" ? [] : ["FIELDS", "600"]), ...names(600)),
    );
  if (type !== "stream") return database.call("DUMP", key);
  const groups = database.call("XINFO", "GROUPS", key) as unknown[];
  const pending =
    groups.length === 0 ? [] : database.call("XPENDING", key, "group", "-", "+", "99");
  const info = (database.call("XINFO", "STREAM", key) as unknown[]).slice(0, 2);
  return [database.call("XRANGE", key, "-", "+"), groups, pending, info];
}

function compare(found: Database): void {
  found.call("SELECT", "3");
  for (const key of keys) expect(view(found, key), key).toEqual(view(source, key));
  found.call("SELECT", "9");
  expect(found.call("PEXPIRETIME", "list")).toBe(0x7f7f7f7f * 1000);
  expect(found.call("DUMP", "list")).toEqual(source.call("DUMP", "list"));
}

test("rdb: keys of every type arrive, in parts of any size", { tags: "slow" }, async () => {
  for (const partBytes of [1, 7, 4096, file.length])
    compare(await new Database().load(file, partBytes));
});

test("rdb: large values arrive through several commands", async () => {
  const found = await new Database().load(file, 1000, 0);
  expect(
    found.sent.filter((name) => name === "restore"),
    "only the document",
  ).toHaveLength(1);
  compare(found);
});

test("rdb: a value counts with its size after decompression", async () => {
  const zeros = new Database();
  zeros.call("RPUSH", "k", ...Array(3000).fill("0"));
  expect(zeros.row("k").length).toBeLessThan(500);
  const found = await new Database().load(rdbFile([zeros.row("k")]), 1000, 500);
  expect([found.sent.includes("restore"), found.call("LLEN", "k")]).toEqual([false, 3000]);
});

const packed = encodeString(listpackOf(["a", "1", "b", "2"].map((w) => Buffer.from(w))));
const text = (...words: string[]): Buffer[] => words.map((word) => encodeString(Buffer.from(word)));

test.each([
  ["a list of strings", 1, [encodeLength(2), ...text("x", "y")], ["LRANGE", "0", "-1"]],
  ["a plain node", 18, [encodeLength(1), encodeLength(1), ...text("x")], ["LRANGE", "0", "-1"]],
  ["a listpack hash", 16, [packed], ["HGETALL"]],
  ["a listpack sorted set", 17, [packed], ["ZRANGE", "0", "-1", "WITHSCORES"]],
  ["scores as text", 3, [encodeLength(1), ...text("m"), Buffer.from("\x031.5")], ["ZSCORE", "m"]],
])("rdb: %s is the same when it is split", async (_, type, value, [command = "", ...more]) => {
  const row = Buffer.concat([Buffer.from([type]), ...text("k"), ...value]);
  const whole = new Database();
  const split = new Database();
  await whole.load(rdbFile([row]));
  await split.load(rdbFile([row]), 3, 0);
  expect(split.call(command, "k", ...more)).toEqual(whole.call(command, "k", ...more));
  expect(whole.call("EXISTS", "k")).toBe(1);
});

test("rdb: every truncation and every changed byte is refused", async () => {
  const small = rdbFile([databaseRow(1), source.row("small hash"), source.row("number")]);
  for (let length = 0; length < small.length; length++)
    await expect(new Database().load(small.subarray(0, length)), `${length}`).rejects.toThrow();
  for (let at = 0; at < small.length; at++) {
    const changed = Buffer.from(small);
    changed[at] = changed[at] ^ 0x10;
    await expect(new Database().load(changed), `${at}`).rejects.toThrow();
  }
});

const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(" ", ""), "hex");
/** The id of "ReJSON-RL" with an unknown version, then a number, a double and a string. */
const moduleData = "81 45e25238df912c09 0207 040000000000000000 05026162 00";
const foreign = [
  hex(`f7 ${moduleData}`),
  hex(`07 016a ${moduleData}`),
  // DUMP of Redis 8.8 after ARINSERT a x, ARSET a 2 5 1.5.
  hex("1c 020a61 03 0100 00030178 02010500000000000000 0302000000000000f83f"),
  ...[databaseRow(16), source.row("list"), databaseRow(0), source.row("number")],
];

test("rdb: search indexes are reported as left out", async () => {
  const found = new Database();
  // The state of the module "ft_index0", which holds one number.
  await found.load(rdbFile([hex("f7 81 7edfe29dd7b1d018 0207 00")], 12), 3);
  expect(found.listed).toEqual([expect.stringMatching(/^left out: any search indexes.*FT.CREATE/)]);
});

test("rdb: values that cannot be stored are named, and skipped on request", async () => {
  await expect(new Database().load(rdbFile(foreign, 14))).rejects.toThrow("module type ReJSON-RL");
  const found = new Database();
  found.skips = true;
  await found.load(rdbFile(foreign, 14), 3);
  expect(found.listed).toEqual([
    "left out: the state of the module ReJSON-RL",
    'skipped: key "j" in database 0: a value of the module type ReJSON-RL',
    'skipped: key "\\x0aa" in database 0: an array',
    'skipped: key "list" in database 16: a database above 15',
  ]);
  expect(String(found.call("GET", "number"))).toBe("-12345");
});

test.each([
  ["the sizes of a slot", 12, "f4 050101 fc 0050d0278c040000 00 016b 0176"],
  ["a key with data of a module", 13, "fc 0050d0278c040000 f3 01 6b6d6574 0205 00 00 016b 0176"],
  ["a note of KeyDB", 9, "fc 0050d0278c040000 fa 0178 0131 fa 0179 0132 00 016b 0176"],
  ["slots that Valkey imports", 80, "f3 026964 01 0509 fc 0050d0278c040000 00 016b 0176"],
])("rdb: %s does not hide the key or its expiry", async (_, version, row) => {
  const found = await new Database().load(rdbFile([hex(row)], version), 1);
  expect(found.call("PEXPIRETIME", "k")).toBe(hex("0050d0278c040000").readUIntLE(0, 6));
});

test("rdb: an empty collection is left out, and a far expiry is shortened", async () => {
  const rows = ["0b 0165 08 0200000000000000", "fc ffffffffffffff7f 00 016b 0176"];
  const valkeyHash = "16 0168 01 0166 0176 ffffffffffffff7f";
  const found = await new Database().load(rdbFile([...rows, valkeyHash].map(hex), 80));
  expect(found.call("EXISTS", "e")).toBe(0);
  expect(found.call("PEXPIRETIME", "k")).toBe(Number.MAX_SAFE_INTEGER);
  expect(found.call("HPEXPIRETIME", "h", "FIELDS", "1", "f")).toEqual([2 ** 46 - 1]);
  expect(found.listed.map((line) => line.slice(0, 18))).toEqual([
    'shortened: key "k"',
    'shortened: key "h"',
  ]);
});

test("rdb: endless attributes of a key are refused before they fill the memory", async () => {
  const endless = Buffer.alloc(1000, Buffer.from([249, 5]));
  await expect(new Database().load(rdbFile([endless]), 100)).rejects.toThrow("too many attributes");
});

async function loadSkipping(...rows: Buffer[]): Promise<Database> {
  const found = new Database();
  found.skips = true;
  return found.load(rdbFile([...rows, source.row("number")], 9), 3);
}

test("rdb: the private types and notes of forks are named, and the import continues", async () => {
  const found = await loadSkipping(
    hex("1e 0161 027b7d  1f 0162 01 0166 0176 c0ff  20 0163 01 016d c0ff"),
    hex(`40 0164 0173 ${"00".repeat(16)} 01 016b 00  02 0165 01 016d`),
    Buffer.concat([hex("fa"), ...text("keydb-subexpire-key", "m"), hex("fa"), ...text("x", "1")]),
  );
  expect(found.listed.map((line) => line.replace(" in database 0", ""))).toEqual([
    'skipped: key "a": a JSON document of Dragonfly',
    'skipped: key "b": a hash of Dragonfly with expiring fields',
    'skipped: key "c": a set of Dragonfly with expiring members',
    'skipped: key "d": a cron job of KeyDB',
    'left out: key "e": the expiries of members (EXPIREMEMBER of KeyDB)',
    'left out: the auxiliary field "x"',
  ]);
  expect(String(found.call("GET", "number"))).toBe("-12345");
});

test.each([15, 16, 81])(
  "rdb: the known types of the newer version %i are read",
  async (version) => {
    const rows = ["string", "small hash", "stream"].map((key) => source.row(key));
    const found = await new Database().load(rdbFile(rows, version));
    expect(found.call("HGETALL", "small hash")).toEqual(source.call("HGETALL", "small hash"));
    expect(found.call("EXISTS", "string", "stream")).toBe(2);
  },
);

test.each([
  [15, "f2 ff", "the templates of the compact hashes"],
  [15, "1e 016b 027b7d", "a compact hash of Redis 8.10, type 30"],
  [16, "40 016b 00", "type 64 in RDB version 16"],
  [16, "f1 ff", "the opcode 241 in RDB version 16"],
  [81, "18 016b 00", "type 24 in RDB version 81"],
])(
  "rdb: in version %i, %s is named, and not taken for a fork's type",
  async (version, row, name) => {
    const found = new Database();
    found.skips = true;
    await expect(found.load(rdbFile([hex(row)], version))).rejects.toThrow(name);
  },
);

test("rdb: a value whose end is unknown is named before the import stops", async () => {
  const found = new Database();
  await expect(found.load(rdbFile([hex("21 016b 00")]))).rejects.toThrow("type 33");
  expect(found.listed).toEqual(['unreadable: key "k" in database 0: a Bloom filter of Dragonfly']);
});

test.each(["01", "05"])("rdb: a stream that states the length %s is repaired", async (length) => {
  const own = new Database();
  for (const id of ["7-1", "7-2", "7-3"]) own.call("XADD", "s", id, "f", "v");
  const row = own.row("s").toString("hex").replace("0307030701", `${length}07030701`);
  const found = await loadSkipping(hex(row));
  expect(found.call("XRANGE", "s", "-", "+")).toEqual(own.call("XRANGE", "s", "-", "+"));
  expect(found.listed).toEqual([expect.stringMatching(/^repaired: key "s".*a stream/)]);
});

test("rdb: an invalid small value is named, and skipped on request", async () => {
  const row = Buffer.concat([hex("10"), ...text("k", "this is not a listpack")]);
  await expect(new Database().load(rdbFile([row]))).rejects.toThrow("IMPORT_DATA_UNSUPPORTED");
  const found = await loadSkipping(row);
  expect(found.listed).toEqual(['skipped: key "k" in database 0: a hash whose data is invalid']);
  expect([found.call("EXISTS", "k"), found.call("EXISTS", "number")]).toEqual([0, 1]);
});

const documentRow = (version: string, data: Buffer): Buffer =>
  Buffer.concat([hex(`07 016b 81 45e25238df912c${version} 05`), encodeString(data), hex("00")]);

test.each([
  // From RFC 8949, appendix A.
  ["a2 6161 01 6162 82 02 03", '{"a":1,"b":[2,3]}'],
  [
    "84 1bffffffffffffffff 3903e7 f93c00 fb3ff199999999999a",
    "[18446744073709551615,-1000,1.0,1.1]",
  ],
  ["86 f4 f5 f6 62225c 62c3bc fa47c35000", '[false,true,null,"\\"\\\\","ü",100000.0]'],
  // Typed arrays of signed bytes, and of FP16, FP32 and BF16.
  ["84 d848 42ff01 d854 42cd34 d855 44cdcccc3d da00010000 42c03f", "[[-1,1],[0.3],[0.1],[1.5]]"],
])("rdb: a document in CBOR arrives as JSON: %s", async (cbor, text) => {
  const found = await new Database().load(rdbFile([documentRow("04", hex(cbor))], 14), 1);
  expect(String(found.call("JSON.GET", "k"))).toBe(text);
});

test.each([
  ["03", Buffer.from("[".repeat(129) + "]".repeat(129))],
  ["03", Buffer.from("{")],
  ...["9bffffffffffffffff", "8201", "0101", "a10101", "f97c00", "61ff", "d8554100"].map(
    (cbor) => ["04", hex(cbor)] as [string, Buffer],
  ),
])("rdb: a document that cannot be stored is named, and hides no other key: %#", async (...row) => {
  const found = new Database();
  found.skips = true;
  await found.load(rdbFile([documentRow(...row), source.row("number")], 14));
  expect(found.listed).toEqual([expect.stringMatching(/^skipped: key "k" .*a JSON document/)]);
  expect([found.call("EXISTS", "k"), found.call("EXISTS", "number")]).toEqual([0, 1]);
});

test.each([
  ["SET", "k"],
  ["RPUSH", "k", ...Array.from({ length: 2000 }, String)],
  ["HSET", "k", "field"],
  ["XADD", "k", "1-1", "field"],
])("rdb: a value is named if the target would refuse a part of it: %s", async (...words) => {
  const load = (bytes: number, skips: boolean) => {
    const from = new Database();
    from.call(...words, "x".repeat(bytes));
    const found = Object.assign(new Database(), { skips, valueBytesMax: 50_000 });
    return found.load(rdbFile([from.row("k"), source.row("number")], 14), undefined, 100);
  };
  expect((await load(50_000, false)).call("EXISTS", "k", "number")).toBe(2);
  await expect(load(50_001, false)).rejects.toThrow(/UNSUPPORTED.*value-bytes-max of 50000/);
  const found = await load(50_001, true);
  expect(found.listed).toEqual([expect.stringMatching(/^skipped: key "k" .*value-bytes-max/)]);
  expect([found.call("EXISTS", "k"), found.call("EXISTS", "number")]).toEqual([0, 1]);
});

test("rdb: a very large string arrives in parts, followed by its expiry", async () => {
  const bytes = (256 << 20) + 1;
  const head = [Buffer.from([0]), encodeString(Buffer.from("bits")), encodeLength(bytes)];
  const database = new Database();
  const sent: unknown[] = [];
  database.call = (name, _key, value) => sent.push([name, value?.length]);
  await database.load(rdbFile([expirySoon, ...head, Buffer.alloc(bytes)]));
  expect(sent.slice(1)).toEqual([
    ["SET", bytes - 1],
    ["APPEND", 1],
    ["PEXPIREAT", 13],
  ]);
});
