// Goal: the format of edits never drifts, and corrupted edits are never read as the original ones.
import { expect, test } from "vitest";
import { decodeEdits, encodeEdits, type ValueEdits } from "./edits.ts";

const sample: ValueEdits = {
  type: "stream",
  edits: [{ change: "replace", place: 6, name: Buffer.from("a"), value: Buffer.from("bc") }],
};
const golden = Buffer.from("ff050000000101000000060000000161000000026263", "hex");

test("edits: the golden vector is written and read", () => {
  expect(encodeEdits(sample)).toEqual(golden);
  expect(decodeEdits(golden)).toEqual(sample);
});

test("edits: every truncation and a trailing byte are refused", () => {
  for (let size = 0; size < golden.length; size++)
    expect(() => decodeEdits(golden.subarray(0, size))).toThrow(/FORMAT_TRUNCATED/);
  expect(() => decodeEdits(Buffer.concat([golden, Buffer.alloc(1)]))).toThrow(/FORMAT_TRAILING/);
});

test("edits: no bit is ignored", () => {
  for (let bit = 0; bit < golden.length * 8; bit++) {
    const flipped = Buffer.from(golden);
    flipped.writeUInt8(flipped.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
    try {
      expect(encodeEdits(decodeEdits(flipped))).toEqual(flipped);
    } catch (error) {
      expect(error).toMatchObject({ code: expect.stringMatching(/^FORMAT_/) });
    }
  }
});
