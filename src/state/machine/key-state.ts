/**
 * Encodes everything that replicas must agree on about one key, to compare them.
 * @module
 */
import { assert, unreachable } from "../../base/assert.ts";
import { ByteWriter } from "../../base/bytes.ts";
import type { Database, Modified, ValueType } from "../keyspace/api.ts";

/** SHA-256 (FIPS 180-4). */
export type Sha256 = (data: Uint8Array) => Buffer;

/** Computing the digest of a collection takes about this much memory, regardless of its size. */
const pieceBytes = 1 << 20;

/** Returns a digest of `keyState`. */
export function keyDigest(db: Database, key: Uint8Array, sha256: Sha256): Buffer {
  const shorten = (writer: ByteWriter): void => {
    if (writer.at < pieceBytes) return;
    const digest = sha256(writer.view());
    writer.at = 0;
    writer.bytes(digest);
  };
  return sha256(keyState(db, key, shorten));
}

/**
 * Encodes all properties of a key: `database u8 | type, encoding: (length u8, text) | expire_at u64
 * | modified (index u64, ordinal u32) | length u32, key | value`. The value of a collection is its
 * elements in order, never the bytes of its pages.
 * @param beforeElement - May replace what was written so far.
 */
export function keyState(
  db: Database,
  key: Uint8Array,
  beforeElement = (_: ByteWriter) => {},
): Buffer {
  const type = db.typeOf(key);
  assert(type !== null, "no such key");
  const writer = new ByteWriter(256).u8(db.number & 255);
  for (const text of [type, db.encoding(key) as string])
    writer.u8(text.length).bytes(Buffer.from(text, "latin1"));
  const { index, ordinal } = db.modified(key) as Modified;
  writer.safe64(db.expireAt(key)).safe64(index).u32(ordinal);
  writer.u32(key.length).bytes(key);
  writeValue(db, key, writer, () => beforeElement(writer));
  return writer.finish();
}

/**
 * Writes a string or a document as it is. A collection becomes `elements u32 | elements`, each of
 * them `length u32, bytes`. The value of a field follows in the same form, with its expiry as u64
 * if it has one, and a score as an IEEE 754 double. A blob becomes `kind u8 | length u32`, its
 * head, and each chunk that is not empty, followed by its offset as u32.
 */
function writeValue(db: Database, key: Uint8Array, writer: ByteWriter, before: () => void): void {
  const element = (buffer: Buffer, start: number, end: number): void => {
    before();
    writer.u32(end - start).bytes(buffer.subarray(start, end));
  };
  const type = db.typeOf(key) as ValueType;
  if (type === "list") {
    const list = db.list(key);
    writer.u32(list.length);
    list.visit(0, list.length, element);
  } else if (type === "set") {
    const set = db.set(key);
    writer.u32(set.length);
    set.visit(0, set.length, element);
  } else if (type === "hash") {
    const hash = db.hash(key);
    writer.u32(hash.length);
    hash.visit(0, hash.length, (field, start, end, value, valueStart, valueEnd, expireAt) => {
      element(field, start, end);
      element(value, valueStart, valueEnd);
      if (expireAt) writer.safe64(expireAt);
    });
  } else if (type === "zset") {
    const sorted = db.sortedSet(key);
    writer.u32(sorted.length);
    sorted.visit(0, sorted.length, (buffer, start, end, score) => {
      element(buffer, start, end);
      const at = writer.reserve(8);
      writer.buffer.writeDoubleBE(score, at);
    });
  } else if (type === "stream") {
    const stream = db.stream(key);
    writer.u32(stream.length);
    stream.visit(0, stream.length, (name, start, end, value, valueStart, valueEnd) => {
      element(name, start, end);
      element(value, valueStart, valueEnd);
    });
  } else if (type === "blob") {
    const blob = db.blob(key);
    writer.u8(blob.kind).u32(blob.length);
    element(blob.head, 0, blob.head.length);
    blob.visit(0, blob.length, (piece, offset) => {
      element(piece, 0, piece.length);
      writer.u32(offset);
    });
    blob.rows.visit(0, blob.rows.length, (_key, _start, _end, row, rowStart, rowEnd) =>
      element(row, rowStart, rowEnd),
    );
  } else if (type === "json") writer.bytes(db.getJson(key) as Buffer);
  else if (type === "string") writer.bytes(db.getString(key) as Buffer);
  else unreachable(type);
}
