/**
 * Changes a segment's frames and corrects every checksum, as an attacker with write access to the
 * disk but no key could below feature level 3. Integrity must not depend on the outer layer.
 * @module
 */

import { readSafe64 } from "../../../base/bytes.ts";
import {
  kindControl,
  kindPut,
  kindTombstone,
  physicalAt,
  physicalBytes,
} from "../../../formats/codec/record.ts";
import {
  alignUp,
  blockBytes,
  fileSeed,
  frameHeaderBytes,
  writeFrameHeader,
} from "../../../formats/files/framing.ts";
import type { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { TestKeys } from "./keys.ts";
import { innerFile, withOuterLayer } from "./outer-layer.ts";

/** Reads a file of a store with `TestKeys` below its outer layer. */
export const readInner = (disk: MemoryDisk, path: string): Buffer =>
  innerFile(disk.contents(), path, new TestKeys());

/** Durably overwrites bytes of such a file below its outer layer. */
export function writeInner(disk: MemoryDisk, path: string, bytes: Uint8Array, at: number): void {
  const inner = readInner(disk, path);
  inner.set(bytes, at);
  const file = disk.open(path, { mode: "write" });
  file.write(withOuterLayer(disk.contents(), path, inner, new TestKeys()), 0);
  file.sync();
  file.close();
}

/** A frame found in a file. */
export interface Frame {
  readonly offset: number;
  readonly syncedThrough: number;
  readonly body: Buffer;
}

/** Returns copies of all frames of a segment. */
export function framesOf(file: Buffer): Frame[] {
  const frames: Frame[] = [];
  for (let at = blockBytes; at + frameHeaderBytes < file.length;) {
    const length = file.readUInt32BE(at);
    if (length === 0) {
      at = alignUp(at + 1);
      continue;
    }
    const end = at + frameHeaderBytes + length;
    const body = Buffer.from(file.subarray(at + frameHeaderBytes, end));
    frames.push({ offset: at, syncedThrough: readSafe64(file, at + 8), body });
    at = end;
  }
  return frames;
}

/** Encodes a frame of segment `number` with another body of the same length. */
export function withBody(number: number, frame: Frame, body: Buffer): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(frameHeaderBytes), body]);
  const { offset, syncedThrough } = frame;
  writeFrameHeader(bytes, 0, body.length, fileSeed(number), offset, syncedThrough);
  return bytes;
}

export const isPut = ({ body }: Frame): boolean => body[0] === kindPut;
export const isTombstone = ({ body }: Frame): boolean => body[0] === kindTombstone;
export const isControl = ({ body }: Frame): boolean => body[0] === kindControl;

/** Returns true if two puts are versions of the same key and have the same length. */
export function areVersions(one: Frame, other: Frame): boolean {
  const end = physicalAt + physicalBytes;
  const sameKey = one.body.compare(other.body, physicalAt, end, physicalAt, end) === 0;
  return isPut(one) && isPut(other) && sameKey && one.body.length === other.body.length;
}
