/**
 * Blobs in RDB data, where they are the values of modules. Their types say which items they have.
 * @module
 */
import type { Features } from "../../../base/feature-level.ts";
import type { Database } from "../../keyspace/api.ts";
import { price, ValueSize } from "../../keyspace/budget.ts";
import type { BlobView } from "../../keyspace/collections.ts";
import { blobChunkBytes, blobChunkCost, blobChunksIn } from "../../keyspace/pages/blob-root.ts";
import { checkStringLength } from "../limits.ts";
import { bodyLengthOf, type Piece, readBody } from "../value-types/blobs.ts";
import type { BlobType, ModuleItem } from "../value-types/row.ts";
import { blobTypeOf, blobTypes } from "../value-types/table.ts";
import { itemOpcode, moduleIdOf, moduleTypeName, nextModuleId, versionOfId } from "./modules.ts";
import { rdbType, sealPayload } from "./payload.ts";
import { encodeLong, encodeString, encodingUnits, type RdbReader } from "./strings.ts";

/** No head that fits into a record has more items. */
export const blobItemsMax = 16_384;

export interface LoadedBlob {
  readonly type: "blob";
  readonly blobType: BlobType;
  readonly head: Buffer;
  readonly pieces: readonly Piece[];
}

/** Encoded bytes, or a range of the body that must be encoded as one string. */
type EncodedPart = Buffer | { readonly from: number; readonly to: number };

/** The encoded value, without its RDB type. */
export function blobParts(type: BlobType, head: Buffer): EncodedPart[] {
  let offset = 0;
  const encode = (item: ModuleItem): EncodedPart[] => {
    if (typeof item === "bigint") return [Buffer.of(itemOpcode.unsigned), encodeLong(item)];
    if (typeof item === "number") {
      const double = Buffer.alloc(9, itemOpcode.double);
      double.writeDoubleLE(item, 1);
      return [double];
    }
    offset += item.bytes;
    return [Buffer.of(itemOpcode.string), { from: offset - item.bytes, to: offset }];
  };
  const items = type.itemsOf(head).flatMap(encode);
  return [encodeLong(moduleIdOf(type)), ...items, Buffer.of(itemOpcode.end)];
}

/** @throws CommandError if the payload would be too long. */
export function blobPayload(db: Database, blob: BlobView): Buffer {
  checkStringLength(blob.length, 0);
  const parts = blobParts(blobTypeOf(blob.kind), blob.head);
  db.budget.pay(encodingUnits(blob.length) + parts.length * price.kept);
  db.budget.hold(blob.length);
  const encode = (part: EncodedPart): Buffer =>
    "from" in part ? encodeString(readBody(db.budget, blob, part.from, part.to)) : part;
  return sealPayload(rdbType.module, parts.map(encode));
}

/** Reads an item other than a string, after its opcode. @returns null if it is invalid. */
export function readNumberItem(reader: RdbReader, opcode: number): ModuleItem | null {
  if (opcode === itemOpcode.unsigned) return reader.long();
  return opcode === itemOpcode.double ? (reader.take(8)?.readDoubleLE(0) ?? null) : null;
}

/** @returns the head, or why these untrusted items cannot be stored. */
export function checkedHeadOf(type: BlobType, items: readonly ModuleItem[]): Buffer | string {
  const head = type.headOf(items);
  return head === null ? `${type.noun} whose layout is invalid` : (type.problemOf(head) ?? head);
}

/** @returns why a module's value cannot be read although a type has its name, or its commands. */
export function unreadableModule(id: bigint, types = blobTypes): string | undefined {
  const name = moduleTypeName(id);
  const own = types.find((type) => type.name === name);
  if (own === undefined)
    return types.find((type) => type.lookalike?.name === name)?.lookalike?.noun;
  const version = versionOfId(id);
  return own.module.versions.includes(version) ? undefined : `${own.noun} in encoding ${version}`;
}

/**
 * Reads a module's value.
 * @returns null unless it is a valid blob within the limits. `reader.problem` may then say why.
 */
export function readBlob(reader: RdbReader, features: Features): LoadedBlob | null {
  const types = blobTypes.filter(({ feature }) => features.has(feature));
  const id = nextModuleId(reader);
  const blobType = types.find(({ name }) => name === moduleTypeName(id));
  reader.problem = unreadableModule(id, types);
  if (blobType === undefined || reader.problem !== undefined) return null;
  reader.long();
  const items: ModuleItem[] = [];
  const pieces: Piece[] = [];
  let offset = 0;
  for (let opcode = reader.length(); opcode !== itemOpcode.end; opcode = reader.length()) {
    const bytes = opcode === itemOpcode.string ? reader.string() : null;
    const item = bytes === null ? readNumberItem(reader, opcode) : { bytes: bytes.length };
    if (item === null || items.push(item) > blobItemsMax || !reader.admits(1)) return null;
    if (bytes === null) continue;
    pieces.push({ offset, bytes });
    offset += bytes.length;
  }
  const head = checkedHeadOf(blobType, items);
  if (typeof head !== "string") return { type: "blob", blobType, head, pieces };
  reader.problem = head;
  return null;
}

/** The cost of storing a blob with this head, of whose body this many bytes are written. */
export function blobSize(head: Buffer, bytes: number, pieces: number): ValueSize {
  const size = ValueSize.ofString(head.length + bytes);
  const chunks = blobChunksIn(bytes);
  if (bytes > blobChunkBytes) size.bytes = head.length + chunks * blobChunkCost;
  size.units = (chunks + pieces) * price.change + bytes * price.copiedByte;
  return size;
}

/** The key must not exist. */
export function storeBlob(db: Database, key: Buffer, { blobType, head, pieces }: LoadedBlob): void {
  const blob = db.blob(key);
  blob.setHead(blobType.kind, head, bodyLengthOf(blobType, head));
  for (const { offset, bytes } of pieces) blob.write(offset, bytes);
}
