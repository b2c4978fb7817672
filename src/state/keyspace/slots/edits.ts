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
import type { ListView } from "../collections.ts";
import { CommandError } from "../errors.ts";
import { expiryIn, headerBytesOf } from "../pages/field-value.ts";
import type { ElementChange } from "../pages/ports.ts";

export interface Edit {
  readonly change: ElementChange;
  /**
   * The position in a list, the offset in a string, or the section of a stream. It is 0 for other
   * types.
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
const types: readonly ValueType[] = ["string", "list", "hash", "set", "zset", "stream", "json"];
const changes: readonly ElementChange[] = ["insert", "replace", "remove"];

export const areEdits = (payload: Buffer): boolean => payload[0] === mark;

export function encodeEdits({ type, edits }: ValueEdits): Buffer {
  const writer = new ByteWriter().u8(mark).u8(types.indexOf(type)).u32(edits.length);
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
  const type = types[reader.u8()] ?? invalid();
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
  }
}

function editList(list: ListView, { change, place, value }: Edit): void {
  if (place > (change === "insert" ? list.length : list.length - 1))
    throw new CommandError("ERR the copy of a list is incomplete");
  if (change === "insert") list.insert(place, value);
  else if (change === "replace") list.set(place, value);
  else list.delete(place, 1);
}
