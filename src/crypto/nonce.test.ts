// Goal: a nonce counter never returns the same nonce twice, not even after it is exhausted.
import { expect, test } from "vitest";
import { AssertionError } from "../base/assert.ts";
import { NonceCounter } from "./nonce.ts";

const writer = { node16: 0xabcd, epoch: 0x0102 };
const exhausted = expect.objectContaining({ code: "CRYPTO_NONCES_EXHAUSTED" });

function next(counter: NonceCounter): string {
  const nonce = Buffer.alloc(12);
  counter.write(nonce, 0);
  return nonce.toString("hex");
}

test("nonce: node16, epoch and a count from 1, big-endian, and no other byte is written", () => {
  const buffer = Buffer.alloc(16, 0xee);
  new NonceCounter(writer, 2 ** 31).write(buffer, 2);
  expect(buffer.toString("hex")).toBe("eeeeabcd01020000000000000001eeee");
});

test("nonce: no nonce repeats, and the count increases by one", () => {
  const counter = new NonceCounter(writer, 2 ** 31);
  const seen = new Set<string>();
  for (let count = 1; count <= 20_000; count++) {
    const nonce = next(counter);
    expect(nonce).toBe(`abcd0102${count.toString(16).padStart(16, "0")}`);
    seen.add(nonce);
  }
  expect(seen.size).toBe(20_000);
});

test("nonce: after the last count the counter stays exhausted and writes nothing", () => {
  const counter = new NonceCounter(writer, 2);
  expect(next(counter)).toBe("abcd01020000000000000001");
  expect(next(counter)).toBe("abcd01020000000000000002");
  const buffer = Buffer.alloc(12, 0xee);
  for (let attempt = 0; attempt < 3; attempt++)
    expect(() => counter.write(buffer, 0)).toThrow(exhausted);
  expect(buffer.equals(Buffer.alloc(12, 0xee))).toBe(true);
});

test("nonce: identities out of range and counts beyond four bytes fail an assertion", () => {
  for (const wrong of [
    { node16: 1, epoch: 0 },
    { node16: 1, epoch: 0x1_0000 },
    { node16: 0x1_0000, epoch: 1 },
    { node16: -1, epoch: 1 },
  ])
    expect(() => new NonceCounter(wrong, 2 ** 31)).toThrow(AssertionError);
  expect(() => new NonceCounter(writer, 0)).toThrow(AssertionError);
  expect(() => new NonceCounter(writer, 2 ** 32)).toThrow(AssertionError);
  expect(() => new NonceCounter(writer, 2 ** 31).write(Buffer.alloc(12), 1)).toThrow(
    AssertionError,
  );
});
