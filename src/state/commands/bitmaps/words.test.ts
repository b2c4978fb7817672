// Goal: operations on words give the same result as on bytes, for every length and alignment.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { countOnes, invertBytes, type Merge, mergeBytes } from "./words.ts";

const ops: Record<Merge, (a: number, b: number) => number> = {
  and: (a, b) => a & b,
  or: (a, b) => a | b,
  clear: (a, b) => a & ~b,
  xor: (a, b) => a ^ b,
};

test("words: long and short strings are counted, merged and inverted correctly", {
  tags: "slow",
}, async () => {
  const lengths = fc.oneof(fc.nat(300), fc.integer({ min: 16_000, max: 40_000 }));
  await fc.assert(
    fc.property(lengths, fc.nat(7), fc.nat(200), fc.nat(), (length, from, more, seed) => {
      const bytes = (n: number, add: number): Uint8Array =>
        Uint8Array.from({ length: n }, (_, i) => (Math.imul(i + seed, 2654435761) >>> 13) + add);
      const source = bytes(length + from, 1).subarray(from);
      const digits = Array.from(source, (byte) => byte.toString(2)).join("");
      const unaligned = Buffer.from(source.buffer, from);
      expect(countOnes(unaligned)).toBe(digits.replaceAll("0", "").length);
      expect(countOnes(Buffer.alloc(length, 0xff))).toBe(8 * length);
      for (const op of ["and", "or", "xor", "clear"] as const) {
        const result = Buffer.from(new ArrayBuffer(length + more));
        result.set(bytes(length + more, 2));
        const expected = Buffer.from(result);
        for (let i = 0; i < length; i++) expected[i] = ops[op](expected[i], source[i]);
        mergeBytes(op, result, source, length);
        expect(result.equals(expected), op).toBe(true);
        const inverted = Buffer.from(result).map((byte) => ~byte);
        invertBytes(result);
        expect(result.equals(inverted)).toBe(true);
      }
    }),
  );
});
