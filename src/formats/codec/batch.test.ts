import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  BatchDecoder,
  BatchEncoder,
  batchHeaderBytes,
  commandCodeMin,
  expireCode,
  transactionCode,
} from "./batch.ts";
import { type BatchItem, type Command, readBatch, writeBatch } from "./testing/batches.ts";

const hlc = { ms: 0x010203040506, logical: 0x0708 };
const key = Buffer.from("k");
const set: Command = { code: 0x0201, database: 3, args: [key, Buffer.from("value")] };
const transaction: BatchItem = {
  watches: [{ database: 2, key: Buffer.from("w"), index: 0x1_0000_0002, ordinal: 7 }],
  commands: [set],
};
const expired: Command = { code: expireCode, database: 15, args: [key] };

const setHex = ["0201", "03", "00000002", "00000001", "6b", "00000005", "76616c7565"].join("");
const watchHex = ["02", "0000000100000002", "00000007", "00000001", "77"].join("");
const transactionHex = ["0001", "00", "00000001", watchHex, "00000001", setHex].join("");
const expiredHex = ["0002", "0f", "00000001", "00000001", "6b"].join("");
const headHex = ["010203040506", "0708", "00000003"].join("");
const samples: BatchItem[] = [set, transaction, expired];

test("batch: codes and bytes are as documented", () => {
  expect([transactionCode, expireCode, commandCodeMin, batchHeaderBytes]).toEqual([1, 2, 256, 20]);
  const whole = writeBatch(hlc, samples);
  expect(whole.toString("hex")).toBe(
    [headHex, "7fffffff", "20000000", setHex, transactionHex, expiredHex].join(""),
  );
  expect(readBatch(whole)).toEqual({ ...hlc, items: samples });
});

test("batch: a budget of 0 or above 2^31 - 1 is refused", () => {
  for (const budget of [0, 2 ** 31]) {
    const bytes = writeBatch(hlc, samples);
    bytes.writeUInt32BE(budget, 12);
    expect(() => readBatch(bytes)).toThrow(expect.objectContaining({ code: "FORMAT_RANGE" }));
  }
});

test("batch: every truncation and every trailing byte is refused", () => {
  const whole = writeBatch(hlc, samples);
  for (let size = 0; size < whole.length; size++)
    expect(() => readBatch(whole.subarray(0, size))).toThrow(
      expect.objectContaining({ code: "FORMAT_TRUNCATED" }),
    );
  expect(() => readBatch(Buffer.concat([whole, Buffer.alloc(1)]))).toThrow(
    expect.objectContaining({ code: "FORMAT_TRAILING" }),
  );
});

test("batch: a count larger than the data is refused before memory is allocated", () => {
  const whole = writeBatch(hlc, [set]);
  for (const count of [3, 0x7fff_ffff, 0xffff_ffff]) {
    const bytes = Buffer.from(whole);
    bytes.writeUInt32BE(count, batchHeaderBytes + 3);
    const reader = new BatchDecoder();
    reader.begin(bytes, 0, bytes.length);
    reader.command();
    expect(() => reader.arguments()).toThrow(expect.objectContaining({ code: "FORMAT_TRUNCATED" }));
    expect(reader.starts.length).toBeLessThanOrEqual(3);
  }
  const long = Buffer.from(whole);
  long.writeUInt32BE(0xffff_ffff, batchHeaderBytes + 7);
  expect(() => readBatch(long)).toThrow(expect.objectContaining({ code: "FORMAT_TRUNCATED" }));
});

test("batch: indexes above 2^53 are refused", () => {
  const range = expect.objectContaining({ code: "FORMAT_RANGE" });
  const watched = writeBatch(hlc, [transaction]);
  watched.writeUInt32BE(0x200000, batchHeaderBytes + 8);
  expect(() => readBatch(watched)).toThrow(range);
});

const bytesOf = fc.uint8Array({ maxLength: 60 }).map((data) => Buffer.from(data));
const command: fc.Arbitrary<Command> = fc.record({
  code: fc.oneof(fc.constant(expireCode), fc.integer({ min: commandCodeMin, max: 0xffff })),
  database: fc.nat(255),
  args: fc.array(bytesOf, { maxLength: 6 }),
});
const inner = command.filter(({ code }) => code >= commandCodeMin);
const watch = fc.record({
  database: fc.nat(255),
  key: bytesOf,
  index: fc.maxSafeNat(),
  ordinal: fc.nat(0xffff_ffff),
});
const transactions = fc.record({
  watches: fc.array(watch, { maxLength: 3 }),
  commands: fc.array(inner, { maxLength: 3 }),
});
const time = fc.record({ ms: fc.nat(2 ** 48 - 1), logical: fc.nat(0xffff) });

test("batch: random batches survive a round trip, with any headroom and tailroom", async () => {
  const items = fc.array(fc.oneof<fc.Arbitrary<BatchItem>[]>(command, transactions));
  await fc.assert(
    fc.property(time, items, fc.nat(50), fc.nat(50), (at, list, headroom, tailroom) => {
      const body = writeBatch(at, list, headroom, tailroom);
      expect(readBatch(body)).toEqual({ ...at, items: list });
    }),
  );
});

test("batch: the encoder keeps headroom and tailroom free, and can move to a larger buffer", () => {
  const small = Buffer.alloc(48, 0xee);
  const writer = new BatchEncoder(small, 10, 8);
  expect(writer.at).toBe(30);
  expect(writer.fits(10)).toBe(true);
  expect(writer.fits(11)).toBe(false);
  writer.head(0x0201, 1);
  writer.u32(0);
  writer.count++;
  const larger = Buffer.alloc(400, 0xee);
  writer.moveTo(larger);
  expect(writer.fits(300)).toBe(true);
  writer.seal(1, 2, 3, 4);
  expect(larger.subarray(0, 10)).toEqual(Buffer.alloc(10, 0xee));
  const batch = readBatch(larger.subarray(10, writer.at));
  expect(batch).toEqual({ ms: 1, logical: 2, items: [{ code: 0x0201, database: 1, args: [] }] });
  expect(() => new BatchEncoder(Buffer.alloc(33), 10, 8)).toThrow("invariant");
});

/** Returns the keys and databases that `keysAhead` finds at the start of a batch. */
function keysAheadOf(bytes: Buffer, room: number): [string, number][] {
  const reader = new BatchDecoder();
  reader.begin(bytes, 0, bytes.length);
  const [starts, ends, databases] = [0, 1, 2].map(() => new Int32Array(room)) as Int32Array[];
  const { at } = reader;
  const found = reader.keysAhead(starts!, ends!, databases!);
  expect(reader.at).toBe(at);
  return Array.from({ length: found }, (_, n) => [
    bytes.toString("latin1", starts![n], ends![n]),
    databases![n]!,
  ]);
}

test("batch: keysAhead returns the first arguments up to a transaction or the limit", async () => {
  const args = fc.array(
    fc.string({ maxLength: 8 }).map((text) => Buffer.from(text, "latin1")),
    {
      maxLength: 4,
    },
  );
  const command = fc.record({
    code: fc.integer({ min: 0x100, max: 0xffff }),
    database: fc.nat(255),
    args,
  });
  const property = fc.property(fc.array(command), fc.integer({ min: 1, max: 20 }), (all, room) => {
    const withKeys = all.filter(({ args: [first] }) => first !== undefined);
    const expected = withKeys.map((c) => [c.args[0]!.toString("latin1"), c.database]);
    for (const rest of [[], samples.slice(1)])
      expect(keysAheadOf(writeBatch(hlc, [...all, ...rest]), room)).toEqual(
        expected.slice(0, room),
      );
  });
  await fc.assert(property);
});

test("batch: keysAhead never throws for truncated or invalid data", () => {
  const whole = writeBatch(hlc, [set, set, expired]);
  for (let size = batchHeaderBytes; size < whole.length; size++) {
    for (const [name] of keysAheadOf(whole.subarray(0, size), 16)) expect(name).toBe("k");
    const wild = Buffer.from(whole);
    wild.fill(0xff, size, Math.min(size + 4, wild.length));
    expect(keysAheadOf(wild, 16).length).toBeLessThanOrEqual(3);
  }
});

test("batch: padding consists of at most 255 zeros, and needs its feature level", () => {
  const finish = (buffer: Buffer, mayBePadded: boolean) => () =>
    Object.assign(new BatchDecoder(), { buffer, end: buffer.length }).finish(mayBePadded);
  expect(finish(Buffer.alloc(255), true)).not.toThrow();
  expect(finish(Buffer.alloc(255), false)).toThrow("FORMAT_TRAILING");
  expect(finish(Buffer.alloc(256), true)).toThrow("FORMAT_TRAILING");
  expect(finish(Buffer.of(0, 1, 0), true)).toThrow("FORMAT_TRAILING");
});
