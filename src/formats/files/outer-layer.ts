/**
 * The outer layer of an opaque file: AES-256-XTS over its blocks, at unchanged offsets. It only
 * hides the structure. The formats below it detect changes, and a block that was never written
 * decrypts to noise, which they treat like any other torn write. See docs/formats/files.md.
 * @module
 */
import type { DiskFile } from "../../base/ports.ts";
import { type XtsKey, xtsPieceBytes } from "../../platform/crypto/types.ts";

/** Only whole pieces can be decrypted, so readers widen their range with these two functions. */
export const pieceStart = (position: number): number => position - (position % xtsPieceBytes);
export const pieceEnd = (position: number): number => pieceStart(position + xtsPieceBytes - 1);

/**
 * Like `DiskFile.read`, but removes the outer layer. An incomplete last piece counts as missing.
 * @param outer - Null if the file has no outer layer.
 * @param position - The start of a piece.
 */
export function readPieces(
  file: Pick<DiskFile, "read">,
  outer: XtsKey | null,
  target: Uint8Array,
  position: number,
): number {
  const bytes = file.read(target, position);
  if (outer === null) return bytes;
  outer.decrypt(target, 0, pieceStart(bytes), position);
  return pieceStart(bytes);
}
