// Permanent format: change it only by adding a version. Integers are big-endian.
//
//   "STRMBKEY" | version u8 | database 16 | group u16 | timeline 16 | writer epoch u32 | wrapped
//   keys (one)
/**
 * A key object is the backup key of one writer epoch, wrapped by one KEK. A KEK change therefore
 * adds and deletes objects but never modifies one. Two nodes may write keys for the same writer
 * epoch, but only one of them can start it; the right key is the one that decrypts the epoch's
 * records. Format: docs/formats/backup.md.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { ByteReader, ByteWriter } from "../../base/bytes.ts";
import { StrongroomError } from "../../base/errors.ts";
import {
  backupPurposeNumber,
  readWrappedKeys,
  type WrappedKey,
  writeWrappedKeys,
} from "../codec/wrapped-keys.ts";
import { parseObjectName } from "./names.ts";
import { decodeObject, readPlace, type TimelinePlace, writePlace } from "./place.ts";

export interface KeyObject extends TimelinePlace {
  readonly writerEpoch: number;
  readonly wrap: WrappedKey;
}

/** `cluster id 16 | purpose u8 | writer epoch u32`, which the KEK authenticates. */
export function backupKeyBinding(database: Uint8Array, writerEpoch: number): Buffer {
  assert(database.length === 16 && writerEpoch > 0);
  return new ByteWriter(21).bytes(database).u8(backupPurposeNumber).u32(writerEpoch).finish();
}

export function encodeKeyObject(key: KeyObject): Buffer {
  const writer = writePlace(new ByteWriter(), "STRMBKEY", key).u32(key.writerEpoch);
  writeWrappedKeys(writer, [key.wrap]);
  return writer.finish();
}

/** @throws BACKUP_OBJECT_DAMAGED, including when the object is stored under the wrong name. */
export function decodeKeyObject(object: Buffer, name: string): KeyObject {
  return decodeObject(name, () => {
    const reader = new ByteReader(object);
    const key = { ...readPlace(reader, "STRMBKEY"), writerEpoch: reader.u32() };
    const wrappedKeys = readWrappedKeys(reader);
    reader.finish();
    const named = parseObjectName(name);
    const isNamed =
      named?.kind === "keys" && named.writerEpoch === key.writerEpoch && key.writerEpoch > 0;
    if (!isNamed || named.group !== key.group || named.timeline !== key.timeline)
      throw new StrongroomError("FORMAT_RANGE", "it is stored under the wrong name");
    if (wrappedKeys.length > 1)
      throw new StrongroomError("FORMAT_RANGE", "more than one wrapped key");
    return { ...key, wrap: wrappedKeys[0] };
  });
}
