/**
 * Reads a blob, such as a Bloom filter, from RDB data. Its head is complete only after the last
 * part of its body, but the target needs it first, so the body is held in memory.
 * @module
 */
import { blobItemsMax, checkedHeadOf, readNumberItem } from "../../state/commands/rdb/blobs.ts";
import { itemOpcode, nextModuleType } from "../../state/commands/rdb/modules.ts";
import { type Piece, pieceBytesMax } from "../../state/commands/value-types/blobs.ts";
import type { BlobType, ModuleItem } from "../../state/commands/value-types/row.ts";
import { blobTypes } from "../../state/commands/value-types/table.ts";
import { blobBytesMax } from "../../state/keyspace/pages/blob-root.ts";
import { countOf } from "./extent.ts";
import { corrupted, type PartReader, type RdbInput, stringOf } from "./input.ts";

const zeros = Buffer.alloc(pieceBytesMax);

interface SourceBlob {
  readonly head: Buffer;
  /** The whole body, in the pieces that `BlobType.commands.dump` returns on the target. */
  readonly pieces: readonly Piece[];
}

/** The type of the module value that comes next, if it is a blob. */
export async function nextBlobType(input: RdbInput): Promise<BlobType | undefined> {
  const row = await input.read(nextModuleType);
  return blobTypes.find((type) => type === row);
}

/** True for a piece that need not be sent, because a new body consists of zeros. */
export const isEmptyPiece = ({ bytes }: Piece): boolean => bytes.buffer === zeros.buffer;

/** @returns the length of a string that is not encoded, or else the decoded string. */
function beginString(reader: PartReader): number | Buffer {
  const isEncoded = reader.byte() >= 0xc0;
  reader.at--;
  return isEncoded ? stringOf(reader) : countOf(reader);
}

/** Adds a string to the pieces, unless it ends beyond the largest body. @returns its length. */
async function readPart(input: RdbInput, offset: number, pieces: Piece[]): Promise<number> {
  const begun = await input.read(beginString);
  const length = typeof begun === "number" ? begun : begun.length;
  for (let at = 0; at < length; at += pieceBytesMax) {
    const size = Math.min(pieceBytesMax, length - at);
    const read =
      typeof begun === "number"
        ? await input.read((reader) => reader.take(size) as Buffer)
        : begun.subarray(at, at + size);
    const empty = zeros.subarray(0, size);
    if (offset + length <= blobBytesMax)
      pieces.push({ offset: offset + at, bytes: read.equals(empty) ? empty : read });
  }
  return length;
}

/** @returns the blob, or why the target cannot store it. @throws IMPORT_DATA_DAMAGED */
export async function readSourceBlob(
  input: RdbInput,
  type: BlobType,
): Promise<SourceBlob | string> {
  await input.read((reader) => reader.long());
  const items: ModuleItem[] = [];
  const pieces: Piece[] = [];
  for (let offset = 0; ;) {
    const opcode = await input.read(countOf);
    if (opcode === itemOpcode.end) break;
    const item =
      opcode === itemOpcode.string
        ? { bytes: await readPart(input, offset, pieces) }
        : await input.read((reader) => readNumberItem(reader, opcode));
    if (item === null) throw corrupted("a value is invalid");
    if (typeof item === "object") offset += item.bytes;
    if (items.length <= blobItemsMax) items.push(item);
  }
  const head = checkedHeadOf(type, items);
  return typeof head === "string" ? head : { head, pieces };
}
