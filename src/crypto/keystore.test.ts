// Goal: a key id stands for one key with one purpose, id 0 never encrypts, and dropped keys are
// zeroed.
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { loadPrimitives, type Primitives } from "../platform/crypto/primitives.ts";
import { Keystore } from "./keystore.ts";
import { PhysicalKeys } from "./physical-keys.ts";
import { isSigned } from "./signature.ts";

const primitives = loadPrimitives("node");
const coded = (code: string) => expect.objectContaining({ code });
const dek = (byte: number) => Buffer.alloc(32, byte);
const place = (keyId: number) => ({
  use: "storage" as const,
  keyId,
  salt: dek(9),
  group: 0,
  node16: 1,
  epoch: 1,
});

/** Records every raw key that the keystore passes to HKDF, to check that it is zeroed. */
function spying(): { spy: Primitives; seen: Uint8Array[] } {
  const seen: Uint8Array[] = [];
  const hkdf: Primitives["hkdf"] = (ikm, salt, info, length) => {
    seen.push(ikm);
    return primitives.hkdf(ikm, salt, info, length);
  };
  return { spy: { ...primitives, hkdf }, seen };
}

test("keystore: key id 0 is refused", () => {
  const keystore = new Keystore(primitives);
  expect(() => keystore.add(0, "storage", dek(1))).toThrow(coded("CRYPTO_KEY_ID_INVALID"));
  expect(keystore.list()).toEqual([]);
  expect(() => keystore.derive(place(0))).toThrow(coded("CRYPTO_KEY_UNKNOWN"));
});

test("keystore: the same key again changes nothing, another key with its id is refused", () => {
  const keystore = new Keystore(primitives);
  keystore.add(1, "storage", dek(1));
  const before = keystore.derive(place(1));
  keystore.add(1, "storage", dek(1));
  const conflict = coded("CRYPTO_KEY_CONFLICT");
  expect(() => keystore.add(1, "storage", dek(2))).toThrow(conflict);
  expect(() => keystore.add(1, "log", dek(1))).toThrow(conflict);
  expect(keystore.derive(place(1)).equals(before)).toBe(true);
});

test("keystore: a key is refused for any other purpose", () => {
  const keystore = new Keystore(primitives);
  keystore.add(1, "storage", dek(1));
  keystore.add(2, "log", dek(2));
  keystore.add(3, "index", dek(3));
  const refused = coded("CRYPTO_KEY_PURPOSE");
  for (const keyId of [2, 3]) expect(() => keystore.derive(place(keyId))).toThrow(refused);
  for (const keyId of [1, 3])
    expect(() => keystore.derive({ ...place(keyId), use: "log" })).toThrow(refused);
  for (const keyId of [1, 2]) expect(() => keystore.physicalKeys(keyId, 0)).toThrow(refused);
});

test("keystore: a missing key is reported as unknown and retryable", () => {
  const keystore = new Keystore(primitives);
  for (const ask of [
    () => keystore.derive(place(5)),
    () => keystore.macKey(5, "sidecar"),
    () => keystore.physicalKeys(5, 0),
  ])
    expect(ask).toThrow(expect.objectContaining({ code: "CRYPTO_KEY_UNKNOWN", retryable: true }));
});

test("keystore: dropped keys are zeroed and removed, the others stay", () => {
  const { spy, seen } = spying();
  const keystore = new Keystore(spy);
  keystore.add(1, "storage", dek(1));
  keystore.add(2, "storage", dek(2));
  keystore.derive(place(1));
  keystore.derive(place(2));
  expect(keystore.drop(1)).toBe(true);
  expect(keystore.drop(1)).toBe(false);
  expect(seen[0]!.every((byte) => byte === 0)).toBe(true);
  expect(seen[1]!.every((byte) => byte === 2)).toBe(true);
  expect(() => keystore.derive(place(1))).toThrow(coded("CRYPTO_KEY_UNKNOWN"));
  keystore.close();
  expect(seen[1]!.every((byte) => byte === 0)).toBe(true);
  expect(keystore.has(2)).toBe(false);
});

test("keystore: it copies keys, and a list is not changed by later calls", () => {
  const keystore = new Keystore(primitives);
  const own = dek(1);
  keystore.add(1, "storage", own);
  const before = keystore.derive(place(1));
  own.fill(0);
  const list = keystore.list();
  for (const { keyId } of list) {
    keystore.add(keyId + 10, "log", dek(keyId));
    keystore.drop(keyId);
  }
  expect(list).toEqual([{ keyId: 1, purpose: "storage" }]);
  keystore.add(1, "storage", dek(1));
  expect(keystore.derive(place(1)).equals(before)).toBe(true);
});

test("keystore: keys derived for different kinds, ids and places differ", () => {
  const keystore = new Keystore(primitives);
  keystore.add(1, "storage", dek(1));
  keystore.add(2, "storage", dek(1));
  const keys = [
    keystore.macKey(1, "segment"),
    keystore.macKey(1, "sidecar"),
    keystore.macKey(2, "segment"),
    keystore.derive(place(1)),
    keystore.derive(place(2)),
    keystore.derive({ ...place(1), epoch: 2 }),
    dek(1),
  ];
  expect(new Set(keys.map((key) => key.toString("hex"))).size).toBe(keys.length);
});

test("physical keys: prefetched names get the same keys, and no other name does", async () => {
  const keys = new PhysicalKeys(primitives, dek(3), 7);
  const plain = new PhysicalKeys(primitives, dek(3), 7);
  const name = fc.record({
    keyspace: fc.constantFrom(1, 2, 0xffff_ffff),
    bytes: fc.oneof(
      fc.constantFrom("", "a", "b", "key:1", "key:2").map((text) => Buffer.from(text)),
      fc.uint8Array({ maxLength: 70 }),
    ),
  });
  const rootOf = (
    from: PhysicalKeys,
    { keyspace, bytes }: { keyspace: number; bytes: Uint8Array },
  ) => {
    const out = Buffer.alloc(18);
    const buffer = Buffer.concat([Buffer.from("x"), bytes, Buffer.from("y")]);
    from.root(keyspace, buffer, 1, 1 + bytes.length, out, 1);
    return out.toString("hex");
  };
  const some = fc.array(name, { maxLength: 20 });
  await fc.assert(
    fc.property(some, some, fc.boolean(), (prefetched, others, whole) => {
      keys.beginPrefetch();
      const taken = prefetched.filter(({ keyspace, bytes }) =>
        keys.prefetch(keyspace, bytes, 0, bytes.length),
      );
      const made = whole ? Buffer.from(keys.prefetched()) : null;
      for (const one of [...prefetched, ...others, ...taken])
        expect(rootOf(keys, one)).toBe(rootOf(plain, one));
      for (const [n, one] of taken.entries())
        expect(made?.toString("hex", n * 16, n * 16 + 16) ?? rootOf(plain, one).slice(2, 34)).toBe(
          rootOf(plain, one).slice(2, 34),
        );
    }),
    { numRuns: 200, endOnFailure: true },
  );
});

test("physical keys: long names are hashed like short ones", async () => {
  const keys = new PhysicalKeys(primitives, dek(3), 7);
  const header = Buffer.from("R\0\x07\xff\xff\xff\xff", "latin1");
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 9000 }), (name) => {
      const out = Buffer.alloc(16);
      const expected = Buffer.alloc(16);
      keys.root(0xffff_ffff, name, 0, name.length, out, 0);
      const data = Buffer.concat([header, name]);
      primitives.mac(dek(3)).sign(data, 0, data.length, expected, 0, 16);
      expect(out.equals(expected)).toBe(true);
    }),
    { numRuns: 50, endOnFailure: true },
  );
});

test("keystore: a key matches only if all of its bytes do", () => {
  const keystore = new Keystore(primitives);
  keystore.add(1, "storage", dek(1));
  expect([keystore.matches(1, dek(1)), keystore.matches(2, dek(1))]).toEqual([true, false]);
  for (const other of [dek(1).fill(2, 0, 1), dek(1).fill(2, 31), Buffer.alloc(33, 1)])
    expect(keystore.matches(1, other)).toBe(false);
});

test("keystore: only a peer key signs, and a signature covers exactly its message", () => {
  const keystore = new Keystore(primitives);
  keystore.add(1, "storage", dek(1));
  keystore.add(2, "peer", dek(2));
  expect(keystore.auditSigner(1)).toBeNull();
  const signer = keystore.auditSigner(2) ?? expect.unreachable();
  const signature = signer.sign(dek(3));
  expect(isSigned(dek(3), signature, signer.publicKey)).toBe(true);
  expect(isSigned(dek(4), signature, signer.publicKey)).toBe(false);
  expect(isSigned(dek(3), `${signature}x`, signer.publicKey)).toBe(false);
  expect(isSigned(dek(3), signature, `${signer.publicKey}x`)).toBe(false);
});
