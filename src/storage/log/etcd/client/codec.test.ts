// Goal: messages are encoded as etcd's own Go package encodes them, and no response can hang or
// crash the node.
// Method: test vectors generated with go.etcd.io/etcd/api/v3 3.6.6, then truncations and bit flips.
import { expect, test } from "vitest";
import { StrongroomError } from "../../../../base/errors.ts";
import { MessageWriter } from "./protobuf.ts";
import {
  encodeCompaction,
  encodeDisarm,
  encodeLogin,
  encodeTransaction,
  encodeWatch,
} from "./requests.ts";
import {
  decodeAlarms,
  decodeMembers,
  decodeStatus,
  decodeToken,
  decodeTransaction,
  decodeWatch,
  requireFewFields,
} from "./responses.ts";
import vectors from "./testdata/messages.json" with { type: "json" };

const key = (text: string): Buffer => Buffer.from(text);
const hex = (message: MessageWriter): string => Buffer.concat(message.finish()).toString("hex");
const bytes = (name: keyof typeof vectors): Buffer => Buffer.from(vectors[name], "hex");

/** Above 2^63, as half of all ids are. */
const member = 0x8e9e05c52164694dn;

test("requests: the same bytes as those of etcd's own package", () => {
  const range = { key: key("a"), end: key("b") };
  const transaction = encodeTransaction({
    compare: [
      { key: key("/r/0/leader"), revision: "modified", is: "equal", to: 300 },
      { key: key("k"), revision: "created", is: "equal", to: 0 },
      { ...range, revision: "modified", is: "less", to: 5_000_000_000 },
      { key: key("v"), value: key("seen") },
    ],
    success: [
      { kind: "put", key: key("k"), value: key("value") },
      { kind: "delete", ...range },
    ],
    failure: [
      { kind: "get", ...range, limit: 16, keysOnly: true },
      { kind: "get", key: key("k") },
    ],
  });
  expect(hex(transaction)).toBe(vectors.txn);
  const watched = { key: key("/r/"), end: key("/r/parts/") };
  expect(hex(encodeWatch(watched, 4711))).toBe(vectors.watch);
  expect(hex(encodeCompaction(4711))).toBe(vectors.compact);
  expect(hex(encodeLogin("node", "secret"))).toBe(vectors.login);
  expect(hex(encodeDisarm(member))).toBe(vectors.disarm);
});

test("requests: a large value is sent from the caller's memory, in its place", () => {
  const values = [2000, 10, 3000].map((size, n) => Buffer.alloc(size, n + 1));
  const success = values.map((value) => ({ kind: "put", key: key("k"), value }) as const);
  const parts = encodeTransaction({ success }).finish();
  expect(parts).toContain(values[0]);
  expect(parts).toContain(values[2]);
  const whole = Buffer.concat(parts);
  const places = values.map((value) => whole.indexOf(value));
  expect(places[0]).toBeGreaterThan(0);
  expect(places).toEqual([...places].sort((one, other) => one - other));
});

test("responses: the vectors of etcd's own package", () => {
  const found = { createRevision: 5, modRevision: 6, key: key("/r/0/e/1"), value: key("entry") };
  expect(decodeTransaction(bytes("txnResponse"))).toEqual({
    revision: 4711,
    succeeded: true,
    ranges: [
      { found: [found], more: true, count: 9 },
      { found: [], more: false, count: 0 },
    ],
  });
  const removed = { createRevision: 0, modRevision: 7, key: key("/r/0/e/0"), value: key("") };
  expect(decodeWatch(bytes("watchResponse"))).toEqual({
    canceled: false,
    events: [
      { deleted: false, entry: found },
      { deleted: true, entry: removed },
    ],
  });
  expect(decodeWatch(bytes("watchCanceled")).canceled).toBe(true);
  const status = { member, fileBytes: 20_480, usedBytes: 16_384, quotaBytes: 2 ** 31 };
  expect(decodeStatus(bytes("status"))).toMatchObject(status);
  expect(decodeToken(bytes("token"))).toBe("XgQZqGUhNmUYsuZT.9");
});

const encoded = (message: MessageWriter): Buffer => Buffer.concat(message.finish());

test("responses: keys and values are views of the response, not copies", () => {
  const response = bytes("watchResponse");
  const [{ entry }] = decodeWatch(response).events;
  response.fill("x");
  expect(entry).toMatchObject({ key: key("xxxxxxxx"), value: key("xxxxx") });
});

test("responses: member ids keep all 64 bits, and a name may be invalid UTF-8", () => {
  const listing = (item: MessageWriter) => encoded(new MessageWriter().message(2, item));
  const alarm = new MessageWriter().wide(1, member).integer(2, 1);
  expect(decodeAlarms(listing(alarm))).toEqual([{ member, kind: 1 }]);
  const named = new MessageWriter().wide(1, member).data(2, Buffer.of(0x61, 0xff));
  expect(decodeMembers(listing(named))).toEqual([
    { id: member, name: "a\ufffd", peerUrl: "", peerUrlCount: 0, clientUrl: "", isLearner: false },
  ]);
});

test("responses: a revision that is negative or above 2^53 is rejected, not rounded", () => {
  const at = (revision: bigint) =>
    decodeTransaction(
      encoded(new MessageWriter().message(1, new MessageWriter().wide(3, revision))),
    );
  expect(at(2n ** 53n - 1n).revision).toBe(Number.MAX_SAFE_INTEGER);
  for (const revision of [2n ** 53n, BigInt.asUintN(64, -1n)])
    expect(() => at(revision)).toThrow("FORMAT_RANGE");
});

test.each([
  ["a truncated integer", "1080", "FORMAT_TRUNCATED"],
  ["a length beyond the end", "1affffffff0f", "FORMAT_TRUNCATED"],
  ["an unknown wire type", "3f", "FORMAT_RANGE"],
  ["an integer of 11 bytes", `0a0c18${"80".repeat(10)}01`, "FORMAT_RANGE"],
  ["deeply nested groups", "3b".repeat(100_000), "FORMAT_RANGE"],
])("responses: %s is a coded error", (_, hex, code) => {
  expect(() => decodeTransaction(Buffer.from(hex, "hex"))).toThrow(code);
});

const decoders = [
  ["txnResponse", decodeTransaction],
  ["watchResponse", decodeWatch],
  ["status", decodeStatus],
  ["token", decodeToken],
] as const;

test("responses: truncations and flipped bits give a result or a coded error", () => {
  for (const [name, decode] of decoders) {
    const whole = bytes(name);
    const corrupted: Buffer[] = [];
    for (let size = 0; size < whole.length; size++) corrupted.push(whole.subarray(0, size));
    for (let bit = 0; bit < whole.length * 8; bit++) {
      const copy = Buffer.from(whole);
      copy[bit >> 3] = copy[bit >> 3] ^ (1 << (bit & 7));
      corrupted.push(copy);
    }
    let refused = 0;
    for (const one of corrupted)
      try {
        decode(one);
      } catch (error) {
        expect(error).toBeInstanceOf(StrongroomError);
        refused++;
      }
    expect(refused).toBeGreaterThan(whole.length / 2);
  }
});

test("responses: a flood of empty keys is refused before it is decoded", () => {
  const flood = (tag: number, keys: number): Buffer => {
    const range = Buffer.alloc(2 * keys, Buffer.of(tag, 0));
    return Buffer.from([0x1a, range.length + 2, 0x0a, range.length, ...range]);
  };
  expect(decodeTransaction(flood(0x12, 50)).ranges[0].found).toHaveLength(50);
  expect(() => requireFewFields(flood(0x12, 50), 52)).not.toThrow();
  expect(() => requireFewFields(flood(0x12, 50), 51)).toThrow("more than 51 fields");
  expect(() => requireFewFields(flood(0x10, 5), 51)).toThrow("wire type 0");
  expect(() => requireFewFields(bytes("txnResponse"), 100)).not.toThrow();
});
