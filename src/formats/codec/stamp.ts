/**
 * Request id and time of a control entry: `request 16 | time u64`, after the version of its body.
 * The request id makes a change idempotent: the state machine applies it once, even if several
 * nodes propose it again. Ids have 128 bits, so that two requests never share one by accident. Zero
 * means that no operator requested the change, and is never treated as a duplicate. Format:
 * docs/formats/log-entry.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { ByteReader, ByteWriter } from "../../base/bytes.ts";

export const requestBytes = 16;

export interface Stamp {
  /** 16 bytes; zero if the node itself proposed the entry. */
  readonly request: Uint8Array;
  /**
   * The proposer's clock as Unix time in milliseconds, or 0 if unknown. Used only for diagnostics.
   */
  readonly timeMs: number;
}

export const noStamp: Stamp = { request: Buffer.alloc(requestBytes), timeMs: 0 };

/** Returns true if an operator requested the entry. */
export function isAsked(stamp: Stamp): boolean {
  return stamp.request.some((byte) => byte !== 0);
}

export function writeStamp(writer: ByteWriter, { request, timeMs }: Stamp): void {
  assert(request.length === requestBytes);
  writer.bytes(request).safe64(timeMs);
}

export function readStamp(reader: ByteReader): Stamp {
  const request = Buffer.from(reader.bytes(requestBytes));
  return { request, timeMs: reader.safe64() };
}
