/**
 * Computes the MAC of a commit. It covers the previous commit's MAC, the commit itself, and for
 * every frame its length and authenticating data:
 * - sealed put: record header, envelope header, nonce and tag; the tag authenticates the ciphertext
 * - unencrypted put: a MAC of all its bytes
 * - other records: all bytes
 *
 * A run therefore cannot be changed, truncated, reordered or moved within the chain.
 * @module
 */
import { detachBuffer } from "../../../../base/bytes.ts";
import {
  commitMacAt,
  commitMacBytes,
  kindPut,
  recordTagBytes,
  recordTextAt,
} from "../../../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../../../formats/files/framing.ts";
import type { MacKey } from "../../../../platform/crypto/primitives.ts";
import { copyBytes } from "./bytes.ts";

export class RunDigest {
  private readonly key: MacKey;
  frames = 0;
  /** The data to be signed, up to `at`. */
  private scratch = Buffer.allocUnsafeSlow(8 * 1024);
  private at = 0;

  /** @param key - The segment's MAC key. The caller disposes it. */
  constructor(key: MacKey) {
    this.key = key;
  }

  /** @param previous - MAC of the previous commit, 32 bytes. */
  begin(previous: Uint8Array): void {
    this.frames = 0;
    this.scratch.write("C", 0, "latin1");
    this.scratch.set(previous, 1);
    this.at = 1 + commitMacBytes;
  }

  private reserve(bytes: number): number {
    const at = this.at;
    this.at += bytes;
    if (this.at > this.scratch.length) {
      const larger = Buffer.allocUnsafeSlow(Math.max(this.at, this.scratch.length * 2));
      this.scratch.copy(larger, 0, 0, at);
      detachBuffer(this.scratch);
      this.scratch = larger;
    }
    return at;
  }

  private copy(buffer: Buffer, from: number, bytes: number): void {
    const at = this.reserve(bytes);
    if (bytes <= 64) copyBytes(buffer, from, this.scratch, at, bytes);
    else buffer.copy(this.scratch, at, from, from + bytes);
  }

  /** Adds the frame at `frameAt` with a body of `length` bytes. */
  add(buffer: Buffer, frameAt: number, length: number, sealed: boolean): void {
    this.frames++;
    this.copy(buffer, frameAt, 4);
    const bodyAt = frameAt + frameHeaderBytes;
    if (buffer[bodyAt] !== kindPut) {
      this.copy(buffer, bodyAt, length);
    } else if (sealed) {
      this.copy(buffer, bodyAt, recordTextAt);
      this.copy(buffer, bodyAt + length - recordTagBytes, recordTagBytes);
    } else {
      const at = this.reserve(commitMacBytes);
      this.key.sign(buffer, bodyAt, length, this.scratch, at, commitMacBytes);
    }
  }

  /** MAC of the last unencrypted put added. Valid until the next `add`. */
  get proof(): Buffer {
    return this.scratch.subarray(this.at - commitMacBytes, this.at);
  }

  /** Adds the commit's fields and writes its MAC into `out`. */
  finish(buffer: Buffer, commitAt: number, out: Uint8Array, outAt: number): void {
    this.copy(buffer, commitAt, commitMacAt);
    this.key.sign(this.scratch, 0, this.at, out, outAt, commitMacBytes);
  }

  /** Frees the memory. The object must not be used afterwards. */
  dispose(): void {
    detachBuffer(this.scratch);
  }
}
