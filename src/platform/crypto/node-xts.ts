/**
 * AES-256-XTS (NIST SP 800-38E) on `node:crypto`, which needs a new context for each block.
 * @module
 */
import { createCipheriv, createDecipheriv, createSecretKey, type KeyObject } from "node:crypto";
import { checkBytes, checkRange } from "./bounds.ts";
import { type XtsKey, xtsBlockBytes, xtsKeyBytes, xtsPieceBytes } from "./types.ts";

const tweak = Buffer.alloc(xtsPieceBytes);
/** OpenSSL always begins at the start of a block. The bytes before a range do not affect it. */
const block = Buffer.alloc(xtsBlockBytes);

function tweakAt(position: number): Buffer {
  tweak.writeUIntLE(Math.floor(position / xtsBlockBytes), 0, 6);
  return tweak;
}

function checkAligned(length: number, position: number, unitBytes: number): void {
  if (position < 0 || length % unitBytes !== 0 || position % unitBytes !== 0)
    throw new RangeError("range not aligned");
}

export class NodeXtsKey implements XtsKey {
  #key: KeyObject | null;

  constructor(key: Uint8Array) {
    checkBytes(key);
    if (key.length !== xtsKeyBytes) throw new RangeError("an AES-256-XTS key has 64 bytes");
    this.#key = createSecretKey(key);
  }

  #live(): KeyObject {
    if (this.#key === null) throw new Error("the key was disposed of");
    return this.#key;
  }

  encrypt(source: Uint8Array, target: Uint8Array, position: number): void {
    const key = this.#live();
    checkBytes(source);
    checkRange(target, 0, source.length);
    checkAligned(source.length, position, xtsBlockBytes);
    for (let at = 0; at < source.length; at += xtsBlockBytes) {
      const cipher = createCipheriv("aes-256-xts", key, tweakAt(position + at));
      target.set(cipher.update(source.subarray(at, at + xtsBlockBytes)), at);
    }
  }

  decrypt(buffer: Uint8Array, at: number, length: number, position: number): void {
    const key = this.#live();
    checkRange(buffer, at, length);
    checkAligned(length, position, xtsPieceBytes);
    for (let done = 0; done < length;) {
      const skip = (position + done) % xtsBlockBytes;
      const take = Math.min(length - done, xtsBlockBytes - skip);
      block.set(buffer.subarray(at + done, at + done + take), skip);
      const cipher = createDecipheriv("aes-256-xts", key, tweakAt(position + done));
      cipher.update(block.subarray(0, skip + take)).copy(buffer, at + done, skip);
      done += take;
    }
  }

  dispose(): void {
    this.#key = null;
  }
}
