/**
 * Looks for structure in a copy of a data directory, as someone without a key could. It knows no
 * record format, so it also finds what a new field or a new kind of file gives away.
 * @module
 */
import { deflateRawSync } from "node:zlib";
import { blockBytes } from "../../formats/files/framing.ts";

const pieceBytes = 16;
/** These files are meant to be readable. The log has visible headers, and pads its entries. */
const readable = /\/(lock|reserve|MANIFEST|encryption\/[^/]+|log\/[^/]+)$/;

function formsOf(timeMs: number): Buffer[] {
  const integer = Buffer.alloc(6);
  integer.writeUIntBE(timeMs, 0, 6);
  const binary = [integer, Buffer.from(Float64Array.of(timeMs).buffer)];
  return [...binary, ...binary.map((one) => Buffer.from(one).reverse()), Buffer.from(`${timeMs}`)];
}

/**
 * Describes each kind of structure once, in alphabetical order.
 * @param expiryMs - An expiry time that some keys have.
 */
export function structureIn(files: ReadonlyMap<string, Buffer>, expiryMs: number): string[] {
  const found = new Set<string>();
  const pieces = new Set<string>();
  for (const [path, bytes] of files) {
    if (formsOf(expiryMs).some((form) => bytes.includes(form))) found.add("expiry times");
    if (readable.test(path)) continue;
    if (bytes.length % blockBytes !== 0) found.add("exact sizes");
    const body = bytes.subarray(path.endsWith(".segment") ? blockBytes : pieceBytes);
    for (let at = 0; at < body.length; at += blockBytes) {
      const block = body.subarray(at, at + blockBytes);
      if (deflateRawSync(block).length < block.length) found.add("compressible blocks");
    }
    for (let at = 0; at + pieceBytes <= body.length; at += pieceBytes) {
      const piece = body.toString("latin1", at, at + pieceBytes);
      if (pieces.has(piece)) found.add("repeated pieces");
      pieces.add(piece);
    }
  }
  if (pieces.size === 0) throw new Error("these files contain no store");
  return [...found].sort();
}
