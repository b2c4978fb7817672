// Goal: no answer of Key Vault is stored that could not be read back.
import { expect, test } from "vitest";
import { decodeWrap, encodeWrap } from "./layout.ts";

const version = "0a".repeat(16);
const bytes = (length: number): Buffer => Buffer.alloc(length, length);
const aes = { kind: "aes", version, iv: bytes(12), ciphertext: bytes(32), tag: bytes(16) } as const;
const rsa = (size: number) =>
  ({ kind: "rsa", version, ciphertext: bytes(size), signature: bytes(size) }) as const;

test("azure: each part of a wrapped key must have its exact size", () => {
  for (const wrap of [aes, rsa(256), rsa(512)]) expect(decodeWrap(encodeWrap(wrap))).toEqual(wrap);
  const cut = ["iv", "ciphertext", "tag"].map((part) => ({ ...aes, [part]: bytes(8) }));
  for (const wrap of [...cut, rsa(255), rsa(513)])
    expect(() => encodeWrap(wrap)).toThrow("KEK_REFUSED");
});
