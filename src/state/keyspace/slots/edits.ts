// Edits of one value. Integers are big-endian. See docs/formats/log-entry.md.
//
//   255 u8 | type u8 | count u32 | count × (change u8 | place u32 | name | value)
//
// A name or a value is `length u32 | bytes`. No DUMP payload begins with 255.
/**
 * A large value moves to another group as a sequence of edits. Each group orders members by hashes
 * under its own key, so an edit refers to a member, never to a page.
 * @module
 */

import { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { Database, ValueType } from "../api.ts";
import type { BlobView, ListView } from "../collections.ts";
import { CommandError } from "../errors.ts";
import { blobBytesMax } from "../pages/blob-root.ts";
import { expiryIn, headerBytesOf } from "../pages/field-value.ts";
import type { ElementChange } from "../pages/ports.ts";

export interface Edit {
  readonly change: ElementChange;
  /**
   * The position in a list, the offset in a string or a blob, or the section of a stream. It is 0
   * for other types.
   */
  readonly place: number;
  /** The field, the member, or the key of a stream record. */
  readonly name: Buffer;
  /** For a sorted set, the score as a double. For a hash, the stored value with its expiry. */
  readonly value: Buffer;
}

export interface ValueEdits {
  readonly type: ValueType;
  readonly edits: readonly Edit[];
}

const mark = 255;
/** The numbers are part of the log's format. */
const typeCodes: Readonly<Record<ValueType, number>> = {
  string: 0,
  list: 1,
  hash: 2,
  set: 3,
  zset: 4,
  stream: 5,
  json: 6,
  blob: 7,
};
const types = new Map(Object.entries(typeCodes).map(([type, code]) => [code, type as ValueType]));
const changes: readonly ElementChange[] = ["insert", "replace", "remove"];

export const areEdits = (payload: Buffer): boolean => payload[0] === mark;

/** The edit that writes the head of a blob. Its name is the kind. */
export function headEdit(kind: number, head: Buffer, length: number): Edit {
  return { change: "replace", place: length, name: Buffer.of(kind), value: Buffer.from(head) };
}

/** An edit of a blob's body has no name, and that of a row has the row's key. */
export const isHeadEdit = ({ name }: Edit): boolean => name.length === 1;

export function encodeEdits({ type, edits }: ValueEdits): Buffer {
  const writer = new ByteWriter().u8(mark).u8(typeCodes[type]).u32(edits.length);
  for (const { change, place, name, value } of edits) {
    writer.u8(changes.indexOf(change)).u32(place);
    writer.u32(name.length).bytes(name).u32(value.length).bytes(value);
  }
  return writer.finish();
}

/** @throws FORMAT_TRUNCATED, FORMAT_TRAILING, FORMAT_RANGE. */
export function decodeEdits(payload: Buffer): ValueEdits {
  const reader = new ByteReader(payload);
  const invalid = (): never => {
    throw new StrongroomError("FORMAT_RANGE", "edits of a moved value");
  };
  if (reader.u8() !== mark) invalid();
  const type = types.get(reader.u8()) ?? invalid();
  const edits: Edit[] = [];
  for (let left = reader.u32(); left > 0; left--) {
    const change = changes[reader.u8()] ?? invalid();
    const place = reader.u32();
    const name = reader.bytes(reader.u32());
    edits.push({ change, place, name, value: reader.bytes(reader.u32()) });
  }
  reader.finish();
  return { type, edits };
}

/** @throws CommandError if the key has a different type, or if a list is too short. */
export function applyEdits(db: Database, key: Buffer, { type, edits }: ValueEdits): void {
  if (type === "json") {
    completeDocument(db, key);
    return;
  }
  const apply = editorOf(db, key, type);
  for (const edit of edits) apply(edit);
}

/**
 * A long document arrives as a string, because a document must always be valid JSON. A list of no
 * edits with the type "json" then turns the string into the document.
 */
function completeDocument(db: Database, key: Buffer): void {
  if (db.typeOf(key) !== "string") return;
  const text = Buffer.from(db.getString(key) as Buffer);
  db.delete(key);
  db.setJson(key, text);
}

function editorOf(
  db: Database,
  key: Buffer,
  type: Exclude<ValueType, "json">,
): (edit: Edit) => unknown {
  switch (type) {
    case "string": {
      const string = db.string(key);
      return ({ place, value }) => value.length > 0 && string.write(place, value);
    }
    case "list": {
      const list = db.list(key);
      return (edit) => editList(list, edit);
    }
    case "hash": {
      const hash = db.hash(key);
      return ({ change, name, value }) => {
        if (change === "remove") return hash.delete(name);
        const own = value.subarray(headerBytesOf(value, 0, value.length));
        return hash.set(name, own, expiryIn(value, 0, value.length));
      };
    }
    case "set": {
      const set = db.set(key);
      return ({ change, name }) => (change === "remove" ? set.delete(name) : set.add(name));
    }
    case "zset": {
      const sorted = db.sortedSet(key);
      return ({ change, name, value }) =>
        change === "remove" ? sorted.delete(name) : sorted.set(name, value.readDoubleBE());
    }
    case "stream": {
      const stream = db.stream(key);
      return ({ change, place, name, value }) =>
        change === "remove" ? stream.delete(place, name) : stream.set(place, name, value);
    }
    case "blob": {
      const blob = db.blob(key);
      return (edit) => editBlob(blob, edit);
    }
  }
}

function editBlob(blob: BlobView, edit: Edit): void {
  const { change, place, name, value } = edit;
  const isHead = isHeadEdit(edit);
  if (!isHead && name.length > 0 && blob.kind !== 0 && blob.length === 0) {
    if (change === "remove") blob.rows.delete(place, name);
    else blob.rows.set(place, name, value);
    return;
  }
  // The last chunk extends beyond the body.
  const isValid = isHead ? place >= blob.length && place <= blobBytesMax : place < blob.length;
  if (!isValid) throw new CommandError("ERR the copy of a value is incomplete");
  if (isHead) blob.setHead(name[0], value, place);
  else blob.write(place, value.subarray(0, blob.length - place));
}

function editList(list: ListView, { change, place, value }: Edit): void {
  if (place > (change === "insert" ? list.length : list.length - 1))
    throw new CommandError("ERR the copy of a list is incomplete");
  if (change === "insert") list.insert(place, value);
  else if (change === "replace") list.set(place, value);
  else list.delete(place, 1);
}
