// Goal: the addon checks keys and tables itself, although its callers in TypeScript do so first.
// @module-tag addon
import { expect, test } from "vitest";
import { loadNative } from "../native/native.ts";

const addon = loadNative()!;
const key = Buffer.alloc(32, 7);
const none = Buffer.alloc(0);

test("addon: a key has exactly 32 bytes, and a prefix at most 256", () => {
  for (const length of [16, 31, 33])
    expect(() => addon.aead(Buffer.alloc(length), none)).toThrow(RangeError);
  expect(() => addon.aead(key, Buffer.alloc(257))).toThrow(RangeError);
});

test("addon: a handle that is unknown, disposed or of another kind is refused", () => {
  const aead = addon.aead(key, none);
  const mac = addon.mac(key);
  const disposed = addon.aead(key, none);
  const buffer = Buffer.alloc(32);
  addon.dispose(disposed);
  for (const handle of [mac, disposed, 2 ** 32 - 1]) {
    expect(() => addon.seal(handle, buffer, 0, 0, 0)).toThrow("disposed");
    expect(() => addon.deriveNonce(handle, mac, buffer, 0, 0, none)).toThrow("disposed");
    expect(() => addon.openMany(buffer, Uint32Array.of(handle, 0, 0, 0, 0), 1)).toThrow(
      "no such key",
    );
  }
  expect(() => addon.sign(aead, buffer, 0, 0, buffer, 0, 32)).toThrow("disposed");
  expect(buffer).toEqual(Buffer.alloc(32));
  for (const handle of [aead, mac]) addon.dispose(handle);
});

test("addon: no row is read beyond the end of a table, even if it would be valid", () => {
  const aead = addon.aead(key, none);
  const mac = addon.mac(key);
  const buffer = Buffer.alloc(32);
  const cut = (...row: number[]) => Uint32Array.from(row).subarray(0, -1);
  expect(() => addon.sealMany(aead, buffer, cut(0, 0, 0), 1)).toThrow(RangeError);
  expect(() => addon.deriveNonces(aead, mac, buffer, cut(0, 0, 0), 1)).toThrow(RangeError);
  expect(() => addon.openMany(buffer, cut(aead, 0, 0, 0, 0), 1)).toThrow(RangeError);
  expect(() => addon.signMany(mac, buffer, cut(0, 0), 1, buffer, 0, 32)).toThrow(RangeError);
  for (const handle of [aead, mac]) addon.dispose(handle);
});

test("addon: a malformed PKCS #11 request is refused before a library is loaded", () => {
  const call = (operation: number, request: Buffer) => () =>
    addon.pkcs11(operation, request, () => {});
  // Each of the 12 fields begins with its length. The tenth is the IV.
  const longIv = Buffer.alloc(48 + 257);
  longIv.writeUInt32LE(257, 36);
  expect(call(3, Buffer.alloc(48))).toThrow(RangeError);
  for (const request of [Buffer.alloc(47), Buffer.alloc(49), Buffer.alloc(48, 0xff), longIv])
    expect(call(1, request)).toThrow(RangeError);
});
