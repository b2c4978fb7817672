/**
 * Compresses string values with zstd (RFC 8878) before encryption. The ciphertext's length then
 * depends on the content, so compression is off unless the operator accepts this leak.
 * Decompression has a size limit, because a small frame may expand enormously, and runs only on
 * authentic data.
 * @module
 */
import { zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { StrongroomError } from "../../base/errors.ts";

/** Bodies below this size are never compressed. */
const compressBytesMin = 4096;

/** @returns The compressed bytes, or null if it would not be smaller. */
export function compressText(text: Uint8Array): Buffer | null {
  if (text.length < compressBytesMin) return null;
  const packed = zstdCompressSync(text);
  return packed.length < text.length ? packed : null;
}

/** @throws FORMAT_RANGE if `packed` is not a zstd frame or expands to more than `bytesMax`. */
export function decompressText(packed: Uint8Array, bytesMax: number): Buffer {
  try {
    return zstdDecompressSync(packed, { maxOutputLength: bytesMax });
  } catch (cause) {
    throw new StrongroomError(
      "FORMAT_RANGE",
      "the compressed data is invalid or expands beyond the limit",
      {
        cause,
      },
    );
  }
}
