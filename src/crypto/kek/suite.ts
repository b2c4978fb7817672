/**
 * Tests that every KEK provider must pass: a wrapped key has at most 4096 bytes, can be unwrapped
 * only with its own KEK and binding, and a wrong key causes a different error from an unavailable
 * one.
 * @module
 */
import { afterEach, describe, expect, test } from "vitest";
import { AssertionError } from "../../base/assert.ts";
import type { KekProvider } from "./provider.ts";

/**
 * `open(1)` and `open(2)` must open two different keys, again at each call.
 * @param stride - Distance, in bits and bytes, between tested corrupts: a prime number for slow
 *   providers.
 */
export function kekSuite(
  name: string,
  open: (which: 1 | 2) => Promise<KekProvider>,
  stride = 1,
): void {
  describe(`kek: ${name}`, () => {
    const opened: KekProvider[] = [];
    const get = async (which: 1 | 2) => {
      const kek = await open(which);
      opened.push(kek);
      return kek;
    };
    afterEach(() => {
      for (const kek of opened.splice(0)) kek.close();
    });
    wrapping(get, stride);
    identity(get);
  });
}

type Get = (which: 1 | 2) => Promise<KekProvider>;

const wrong = expect.objectContaining({ code: "KEK_WRONG", retryable: false });
const dek = () => Buffer.from(Array.from({ length: 32 }, (_, i) => i));
const binding = Buffer.from("00112233445566778899aabbccddeeff0100000007", "hex");

function wrapping(get: Get, stride: number): void {
  test("a wrapped key can be unwrapped, also after the KEK was opened again", async () => {
    const wrapped = await (await get(1)).wrap(dek(), binding);
    expect(wrapped.length).toBeLessThanOrEqual(4096);
    expect((await (await get(1)).unwrap(wrapped, binding)).equals(dek())).toBe(true);
  });

  test("confidentiality: two wrapped copies of a DEK differ, and neither has it", async () => {
    const kek = await get(1);
    const wrappedKeys = [await kek.wrap(dek(), binding), await kek.wrap(dek(), binding)];
    expect(wrappedKeys[0]!.equals(wrappedKeys[1]!)).toBe(false);
    for (const wrap of wrappedKeys) expect(wrap.includes(dek().subarray(0, 8))).toBe(false);
  });

  test("integrity: a flipped bit and a truncation of a wrapped key are refused", async () => {
    const kek = await get(1);
    const wrapped = await kek.wrap(dek(), binding);
    for (let bit = 0; bit < wrapped.length * 8; bit += stride) {
      const corrupted = Buffer.from(wrapped);
      corrupted[bit >> 3]! ^= 1 << (bit & 7);
      await expect(kek.unwrap(corrupted, binding)).rejects.toThrow(wrong);
    }
    for (let length = 0; length < wrapped.length; length += stride)
      await expect(kek.unwrap(wrapped.subarray(0, length), binding)).rejects.toThrow(wrong);
    const longer = Buffer.concat([wrapped, Buffer.alloc(1)]);
    await expect(kek.unwrap(longer, binding)).rejects.toThrow(wrong);
  });

  test("move-integrity: a wrapped key is bound to its cluster, purpose and key id", async () => {
    const kek = await get(1);
    const wrapped = await kek.wrap(dek(), binding);
    for (let bit = 0; bit < binding.length * 8; bit += stride) {
      const other = Buffer.from(binding);
      other[bit >> 3]! ^= 1 << (bit & 7);
      await expect(kek.unwrap(wrapped, other)).rejects.toThrow(wrong);
    }
  });

  test("another KEK cannot open a wrapped key, which is a permanent error", async () => {
    const wrapped = await (await get(1)).wrap(dek(), binding);
    await expect((await get(2)).unwrap(wrapped, binding)).rejects.toThrow(wrong);
  });

  test("several KEKs: either opens the DEK by its own wrap", async () => {
    const keks = [await get(1), await get(2)];
    const wrappedKeys = await Promise.all(keks.map((kek) => kek.wrap(dek(), binding)));
    for (const [at, kek] of keks.entries())
      expect((await kek.unwrap(wrappedKeys[at]!, binding)).equals(dek())).toBe(true);
  });

  test("an unwrapped DEK is a new buffer: zeroing it changes no other", async () => {
    const kek = await get(1);
    const wrapped = await kek.wrap(dek(), binding);
    const one = await kek.unwrap(wrapped, binding);
    const other = await kek.unwrap(wrapped, binding);
    one.fill(0);
    expect(other.equals(dek())).toBe(true);
  });
}

function identity(get: Get): void {
  test("the id is stable, different for different keys, and short", async () => {
    const ids = await Promise.all([get(1), get(1), get(2)].map(async (kek) => (await kek).id));
    expect(ids[0]).toBe(ids[1]);
    expect(ids[0]).not.toBe(ids[2]);
    expect(ids[0]).toMatch(/^[a-z0-9-]+:[\x21-\x7e]{1,240}$/);
  });

  test("a closed KEK cannot be used, and can be closed again", async () => {
    const kek = await get(1);
    kek.close();
    kek.close();
    await expect(kek.wrap(dek(), binding)).rejects.toThrow(AssertionError);
    await expect(kek.unwrap(Buffer.alloc(60), binding)).rejects.toThrow(AssertionError);
  });
}
