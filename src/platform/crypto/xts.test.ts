// Goal: both implementations compute standard AES-256-XTS, for any range of whole pieces.
import { createCipheriv, randomBytes } from "node:crypto";
import { describe, expect, test } from "vitest";
import { loadPrimitives } from "./primitives.ts";

for (const kind of ["node", "native"] as const)
  describe(kind, kind === "native" ? { tags: "addon" } : {}, () => {
    test("xts: the beginning of vector 10 of IEEE 1619", () => {
      const key =
        "2718281828459045235360287471352662497757247093699959574966967627" +
        "3141592653589793238462643383279502884197169399375105820974944592";
      const block = Buffer.from(Array.from({ length: 4096 }, (_, n) => n));
      loadPrimitives(kind)
        .xts(Buffer.from(key, "hex"))
        .encrypt(block, block, 0xff * 4096);
      expect(block.toString("hex", 0, 16)).toBe("1c3b3a102f770386e4836c99e370cf9b");
    });

    test("xts: each block has its own tweak, and any range decrypts alone", () => {
      const secret = randomBytes(64);
      const key = loadPrimitives(kind).xts(secret);
      const text = randomBytes(3 * 4096);
      const stored = Buffer.alloc(text.length);
      key.encrypt(text, stored, 2 ** 44);
      const tweak = Buffer.from("02000000010000000000000000000000", "hex");
      const last = createCipheriv("aes-256-xts", secret, tweak).update(text.subarray(8192));
      expect(stored.subarray(8192).equals(last)).toBe(true);
      for (let at = 0; at <= 4096; at += 16)
        for (const length of [0, 16, 336, 8192]) {
          const copy = Buffer.from(stored);
          key.decrypt(copy, at, length, 2 ** 44 + at);
          const expected = Buffer.from(stored);
          text.copy(expected, at, at, at + length);
          expect(copy.equals(expected), `${length} bytes at ${at}`).toBe(true);
        }
    });

    test("xts: wrong sizes, unaligned ranges and disposed keys are refused", () => {
      const key = loadPrimitives(kind).xts(randomBytes(64));
      const block = Buffer.alloc(4096);
      for (const misuse of [
        () => loadPrimitives(kind).xts(randomBytes(32)),
        () => key.encrypt(block, block.subarray(16), 0),
        () => key.encrypt(block.subarray(16), block, 0),
        () => key.encrypt(block, block, 16),
        () => key.decrypt(block, 16, 4096, 0),
        () => key.decrypt(block, 0, 17, 0),
        () => key.decrypt(block, 0, 16, 1),
        () => key.decrypt(block, 0, 16, -16),
      ])
        expect(misuse).toThrow(RangeError);
      key.dispose();
      expect(() => key.decrypt(block, 0, 16, 0)).toThrow();
    });
  });
