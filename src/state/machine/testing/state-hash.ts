/**
 * Computes one digest of all user-visible data. Two machines that applied the same entries have the
 * same digest, whichever keys are resident. Each key is hashed with all its properties, and the
 * hashes are combined by exclusive or, so that the order of the keys does not matter. The scan must
 * return each key exactly once while nothing changes.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { ByteWriter } from "../../../base/bytes.ts";
import { scriptKeys } from "../../commands/scripting/stored-scripts.ts";
import type { Database, Keyspace, Modified } from "../../keyspace/api.ts";

const pageKeys = 1000;
const digestBytes = 32;

/** SHA-256 (FIPS 180-4). */
export type Sha256 = (data: Uint8Array) => Buffer;

/**
 * Returns the 32-byte digest of all keys that exist at the keyspace's time, and of the stored
 * scripts; zeros if there are none.
 * @param afterPage - Called regularly, to evict loaded records.
 */
export function stateHash(
  keyspace: Keyspace,
  sha256: Sha256,
  afterPage: () => void = () => {},
): Buffer {
  const sum = Buffer.alloc(digestBytes);
  for (let number = 0; number < keyspace.databaseCount; number++) {
    let cursor = 0n;
    do {
      const page = keyspace.directory.scan(number, cursor, pageKeys);
      for (const key of page.keys) add(sum, sha256(keyState(keyspace.database(number), key)));
      cursor = page.cursor;
      afterPage();
    } while (cursor !== 0n);
  }
  const { internal } = keyspace;
  for (const name of scriptKeys)
    if (internal.exists(name)) add(sum, sha256(keyState(internal, name)));
  return sum;
}

/**
 * Encodes all properties of a key:
 * `database u8 | type, encoding: (length u8, text) | expire_at u64 | modified (index u64, ordinal
 * u32) | length u32, key | value`. The value of a collection is its elements in their order, never
 * the bytes of its pages.
 */
export function keyState(db: Database, key: Uint8Array): Buffer {
  const type = db.typeOf(key);
  assert(type !== null, "no such key");
  const writer = new ByteWriter(256).u8(db.number & 255);
  for (const text of [type, db.encoding(key) as string])
    writer.u8(text.length).bytes(Buffer.from(text, "latin1"));
  const { index, ordinal } = db.modified(key) as Modified;
  writer.safe64(db.expireAt(key)).safe64(index).u32(ordinal);
  writer.u32(key.length).bytes(key);
  writeValue(db, key, writer);
  return writer.finish();
}

/**
 * Writes a string as it is. A collection becomes `elements u32 | elements`, each of them
 * `length u32, bytes`. The value of a field follows in the same form, a score as an IEEE 754
 * double.
 */
function writeValue(db: Database, key: Uint8Array, writer: ByteWriter): void {
  const element = (buffer: Buffer, start: number, end: number): void => {
    writer.u32(end - start).bytes(buffer.subarray(start, end));
  };
  const type = db.typeOf(key);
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
    hash.visit(0, hash.length, (field, start, end, value, valueStart, valueEnd) => {
      element(field, start, end);
      element(value, valueStart, valueEnd);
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
  } else writer.bytes(db.getString(key) as Buffer);
}

function add(sum: Buffer, digest: Buffer): void {
  assert(digest.length === digestBytes);
  for (let n = 0; n < digestBytes; n++) sum[n] = sum[n] ^ digest[n];
}
