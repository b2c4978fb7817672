// Goal: every part of a key stream is that of OpenSSL's AES-256-CTR.
import { createCipheriv } from "node:crypto";
import { expect, test } from "vitest";
import { CounterMode } from "./counter-mode.ts";

const key = (): Buffer => Buffer.from(Array.from({ length: 32 }, (_, n) => 7 * n + 1));
const text = Buffer.from(Array.from({ length: 4096 }, (_, n) => n * n));

test("counter mode: any range agrees with OpenSSL, also where the counter carries", () => {
  using cipher = new CounterMode(key());
  const edges = [0, 1, 15, 16, 17, 47, 48, 1001, 4080, 4096];
  for (const ones of [0, 3, 7, 11, 15]) {
    const counter = Buffer.alloc(16, 0x5a)
      .fill(0xff, 15 - ones)
      .fill(0xfd, 15);
    const expected = createCipheriv("aes-256-ctr", key(), counter).update(text);
    for (const from of edges)
      for (const to of edges.filter((edge) => edge >= from)) {
        const part = Buffer.from(text).subarray(from, to);
        cipher.apply(counter, from, part);
        expect(part.equals(expected.subarray(from, to)), `${ones} ${from} ${to}`).toBe(true);
      }
  }
});

test("counter mode: the key is zeroed, and a disposed cipher cannot be used", () => {
  const own = key();
  const cipher = new CounterMode(own);
  expect(own).toEqual(Buffer.alloc(32));
  cipher[Symbol.dispose]();
  expect(() => cipher.apply(Buffer.alloc(16), 0, Buffer.alloc(16))).toThrow();
});
