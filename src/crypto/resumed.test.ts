// Goal: two copies of one process, which share all keys, counters and random bytes, neither reuse a
// nonce for different data nor publish each other's keys.
// Method: two sealers with the same keys, and a generator whose sources and clocks are frozen.
import { readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { loadPrimitives, type Primitives } from "../platform/crypto/primitives.ts";
import { randomFrom, systemRandom } from "../platform/crypto/random.ts";
import { BatchSealer } from "./batch-sealer.ts";
import { LocalKek } from "./kek/local.ts";
import { NonceCounter } from "./nonce.ts";

interface Message {
  readonly aad: Buffer;
  readonly counter: Buffer;
  readonly text: Buffer;
}

const keys = Buffer.alloc(96, "three keys of 32 bytes.");
const hex = (text: string): Buffer => Buffer.from(text, "hex");
const frozen = randomFrom({ generators: [(target) => target.fill(7)], moment: () => "" });

/** @returns `nonce | ciphertext | tag` of each message, in hexadecimal. */
function seal(sealer: BatchSealer, batch: readonly Message[]): string[] {
  const table: number[] = [];
  let at = 0;
  const layouts = batch.map(({ aad, counter, text }) => {
    table.push(at, aad.length, text.length);
    at += aad.length + text.length + 28;
    return Buffer.concat([aad, counter, text, Buffer.alloc(16)]);
  });
  const buffer = Buffer.concat(layouts);
  sealer.sealMany(buffer, Uint32Array.from(table), batch.length);
  return batch.map(({ aad }, n) =>
    buffer.toString("hex", table[3 * n] + aad.length, table[3 * n + 3]),
  );
}

/** Encrypts alternating AADs and texts as the first batch of a new process. */
function noncesOf(primitives: Primitives, [prefix, ...parts]: readonly Buffer[]): string[] {
  const counts = new NonceCounter({ node16: 1, epoch: 1 }, 100);
  const batch = Array.from({ length: parts.length / 2 }, (_, n) => {
    const counter = Buffer.alloc(12);
    counts.write(counter, 0);
    return { aad: parts[2 * n], counter, text: parts[2 * n + 1] };
  });
  const sealer = new BatchSealer(primitives, keys, prefix);
  const sealed = seal(sealer, batch);
  sealer.dispose();
  return sealed.map((one) => one.slice(0, 24));
}

const zeros = (...lengths: number[]): Buffer[] => lengths.map((length) => Buffer.alloc(length));

for (const kind of ["node", "native"] as const)
  describe(`resumed twice, ${kind} primitives`, {
    tags: kind === "native" ? ["addon"] : [],
  }, () => {
    const primitives = loadPrimitives(kind === "node" ? kind : undefined);

    test("batches that differ in any one byte, or in a length, share no nonce", () => {
      const parts = zeros(19, 56, 100, 0, 0, 56, 33);
      const all = [parts, zeros(19, 55, 101, 0, 0, 56, 33), parts.slice(0, 5)].flatMap((one) =>
        noncesOf(primitives, one),
      );
      for (const part of parts)
        for (let at = 0; at < part.length; at++) {
          part[at] = 1;
          all.push(...noncesOf(primitives, parts));
          part[at] = 0;
        }
      expect(new Set(all).size).toBe(all.length);
    });

    test("the derivation leaves the write counts, which alone keep the nonces apart", () => {
      const counts = noncesOf(primitives, zeros(0, 1, 1, 1, 1, 1, 1)).map((one) => one.slice(16));
      expect(counts).toEqual(["00000001", "00000002", "00000003"]);
    });

    test("batches of any size get the nonces of the reference implementation", () => {
      for (const length of [1, 500, 1023, 1024, 1025, 8191, 8192, 70_000]) {
        const parts = Array.from({ length: 41 }, (_, n) =>
          Buffer.alloc(n % 2 || n === 0 ? 56 : length, `${n}xyz`),
        );
        expect(noncesOf(primitives, parts)).toEqual(noncesOf(loadPrimitives("node"), parts));
      }
    });

    test("the published vectors hold", () => {
      const file = readFileSync(new URL("./vectors/derived-nonces.json", import.meta.url), "utf8");
      for (const { ikm, salt, info, aad_prefix, messages } of JSON.parse(file).vectors) {
        const derived = primitives.hkdf(hex(ikm), hex(salt), hex(info), 96);
        const sealer = new BatchSealer(primitives, derived, hex(aad_prefix));
        const rows: Record<string, string>[] = messages;
        const batch = rows.map((one) => ({
          aad: hex(one.aad),
          counter: hex(one.counter),
          text: hex(one.text),
        }));
        const expected = rows.map(({ nonce, sealed }) => nonce + sealed);
        expect(seal(sealer, batch)).toEqual(expected);
        if (batch.length > 1) continue;
        const [{ aad, counter, text }] = batch;
        const buffer = Buffer.concat([aad, counter, Buffer.alloc(text.length + 16)]);
        sealer.sealText(buffer, 0, aad.length, text);
        expect([buffer.toString("hex", aad.length)]).toEqual(expected);
      }
    });

    test("a layout outside the buffer and a disposed key are refused without any change", () => {
      const nonces = primitives.nonces(keys.subarray(32), Buffer.alloc(0));
      const buffer = Buffer.alloc(60);
      for (const row of [
        [33, 0, 0],
        [0, 33, 0],
        [0, 0, 33],
        [2 ** 32 - 1, 1, 0],
      ])
        expect(() => nonces.deriveMany(buffer, Uint32Array.of(0, 0, 0, ...row), 2)).toThrow(
          RangeError,
        );
      expect(() => nonces.deriveMany(buffer, Uint32Array.of(0, 0, 0), 2)).toThrow(RangeError);
      expect(() => nonces.derive(buffer, 1, 0, Buffer.alloc(32))).toThrow(RangeError);
      nonces.dispose();
      expect(() => nonces.derive(buffer, 0, 0, Buffer.alloc(1))).toThrow();
      expect(buffer).toEqual(Buffer.alloc(60));
    });
  });

test("resumed twice: public bytes and the secrets of each purpose are unrelated", () => {
  const purposes = ["kek", "storage-key", "log-key", "backup-key", "password"] as const;
  const all = [frozen.public(32), ...purposes.map((purpose) => frozen.secret(32, purpose))];
  expect(frozen.public(32)).toEqual(all[0]);
  expect(new Set(all.map((one) => one.toString("hex", 0, 8))).size).toBe(all.length);
});

test("resumed twice: a KEK wraps different keys and bindings with different nonces", async () => {
  const kek = new LocalKek(Buffer.alloc(32), loadPrimitives(), frozen);
  const nonceOf = async (key: number, binding: number): Promise<string> =>
    (await kek.wrap(Buffer.alloc(32, key), Buffer.alloc(21, binding))).toString("hex", 0, 12);
  expect(new Set([await nonceOf(1, 1), await nonceOf(2, 1), await nonceOf(1, 2)]).size).toBe(3);
});

test("random: every source counts, a failing one is fatal, and long results do not repeat", () => {
  const draw = (first: number, second: number, moment: string): string => {
    const generators = [first, second].map(
      (byte) => (target: Buffer) => target.writeUInt8(byte) && target.fill(byte),
    );
    return randomFrom({ generators, moment: () => moment })
      .secret(16, "kek")
      .toString("hex");
  };
  expect(new Set([draw(1, 1, "a"), draw(2, 1, "a"), draw(1, 2, "a"), draw(1, 1, "b")]).size).toBe(
    4,
  );
  expect(() => draw(1, 256, "a")).toThrow(RangeError);
  const blocks = systemRandom.public(20_000).toString("hex").match(/.{32}/g);
  expect(new Set(blocks).size).toBe(1250);
});
