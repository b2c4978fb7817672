/**
 * The common prefix of records and key objects: `magic 8 | version u8 | database 16 | group u16 |
 * timeline 16`. Format: docs/formats/backup.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import type { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { type TimelineName, timelineBytes } from "./names.ts";

const version = 1;
const databaseBytes = 16;

export interface TimelinePlace extends TimelineName {
  /** The cluster id, 16 bytes. */
  readonly database: Uint8Array;
}

type Magic = "STRMBACK" | "STRMBKEY";

export function writePlace(writer: ByteWriter, magic: Magic, place: TimelinePlace): ByteWriter {
  const timeline = Buffer.from(place.timeline, "hex");
  assert(place.database.length === databaseBytes && timeline.length === timelineBytes);
  writer.bytes(Buffer.from(magic, "latin1")).u8(version);
  return writer.bytes(place.database).u16(place.group).bytes(timeline);
}

/** @throws FORMAT_*. */
export function readPlace(reader: ByteReader, magic: Magic): TimelinePlace {
  if (reader.bytes(magic.length).toString("latin1") !== magic)
    throw new StrongroomError("FORMAT_RANGE", "not a backup object");
  if (reader.u8() !== version) throw new StrongroomError("FORMAT_VERSION", "unknown version");
  const database = Buffer.from(reader.bytes(databaseBytes));
  const group = reader.u16();
  return { database, group, timeline: reader.bytes(timelineBytes).toString("hex") };
}

/** An error about one object. @param object - Its name, or a prefix that ends with `*`. */
export function objectError(
  code: "BACKUP_OBJECT_DAMAGED" | "BACKUP_OBJECT_MISSING" | "KEK_WRONG",
  object: string,
  detail = object,
): StrongroomError {
  return new StrongroomError(code, detail, { facts: { object } });
}

/** Runs a decoder. @throws BACKUP_OBJECT_DAMAGED with the object's name, for each FORMAT_*. */
export function decodeObject<T>(name: string, decode: () => T): T {
  try {
    return decode();
  } catch (error) {
    if (!isStrongroomError(error) || !error.code.startsWith("FORMAT_")) throw error;
    throw objectError("BACKUP_OBJECT_DAMAGED", name, `${name}: ${error.detail}`);
  }
}
