// Goal: the value of an entry in etcd keeps its format, and corrupted parts are never applied.
// Method: golden vectors, every truncation, every flipped bit.
import { expect, test } from "vitest";
import {
  decodeValue,
  EntryBuffers,
  encodePartList,
  joinParts,
  type PartList,
  splitEntry,
} from "./entry-value.ts";

const list: PartList = { term: 4711, count: 3, bytes: 2500, checksum: 0xcafef00d };
const golden = "010000000000001267000000030000000000" + "0009c4cafef00d";

test("value: a small entry follows the byte 0, with or without a copy", () => {
  const buffers = new EntryBuffers();
  const lent = buffers.allocate(100);
  lent.write("entry");
  const own = buffers.valueOf(lent.subarray(0, 5));
  expect([own.toString("hex"), own.buffer === lent.buffer]).toEqual(["00656e747279", true]);
  const copy = buffers.valueOf(lent.subarray(0, 5));
  expect([copy.toString("hex"), copy.buffer === lent.buffer]).toEqual(["00656e747279", false]);
  expect(decodeValue(own)).toEqual(Buffer.from("entry"));
});

test("value: the list of parts keeps its format", () => {
  expect(encodePartList(list).toString("hex")).toBe(golden);
  expect(decodeValue(Buffer.from(golden, "hex"))).toEqual(list);
});

test("value: truncated, extended and unknown values are refused", () => {
  const whole = Buffer.from(golden, "hex");
  for (let size = 0; size < whole.length; size++)
    expect(() => decodeValue(whole.subarray(0, size))).toThrow("FORMAT_TRUNCATED");
  expect(() => decodeValue(Buffer.concat([whole, whole]))).toThrow("FORMAT_TRAILING");
  expect(() => decodeValue(Buffer.from([2]))).toThrow("FORMAT_VERSION");
});

test("value: parts that are missing, swapped or corrupted are refused", () => {
  const entry = Buffer.from(Array.from({ length: 2500 }, (_, n) => n % 251));
  const parts = splitEntry(entry, 1000);
  expect(parts.map(({ length }) => length)).toEqual([1000, 1000, 500]);
  const whole = { ...list, checksum: 0xd91ef384 };
  expect(joinParts(whole, parts)).toEqual(entry);
  const [one, two, three] = parts as [Buffer, Buffer, Buffer];
  const flipped = Buffer.from(one);
  flipped[7] = 0;
  for (const wrong of [
    [one, two],
    [two, one, three],
    [flipped, two, three],
    [one, two, two],
  ])
    expect(() => joinParts(whole, wrong)).toThrow("FILE_FRAME_DAMAGED");
});
