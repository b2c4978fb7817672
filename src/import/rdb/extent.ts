/**
 * Finds the end of a value in RDB data without decoding it (rdb.c in Redis 8.8).
 * @module
 */
import { skipJson } from "../../state/commands/rdb/json.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import type { RdbReader } from "../../state/commands/rdb/strings.ts";
import { idBytes } from "../../state/keyspace/streams/ids.ts";
import { corrupted } from "./input.ts";

function need(valid: boolean): void {
  if (!valid) throw corrupted("a value is invalid");
}

export function countOf(reader: RdbReader): number {
  const count = reader.length();
  need(count >= 0);
  return count;
}

function times(reader: RdbReader, pass: () => void): void {
  for (let left = countOf(reader); left > 0; left--) pass();
}

function skipStream(reader: RdbReader, type: number): void {
  const isNew = type !== rdbType.oldStream;
  const strings = (count: number): void => {
    for (let n = 0; n < count; n++) need(reader.skipString());
  };
  const lengths = (count: number): void => {
    for (let n = 0; n < count; n++) countOf(reader);
  };
  const bytes = (count: number): void => need(reader.take(count) !== null);
  times(reader, () => strings(2));
  lengths(isNew ? 8 : 3);
  times(reader, () => {
    strings(1);
    lengths(isNew ? 3 : 2);
    times(reader, () => {
      bytes(idBytes + 8);
      lengths(1);
    });
    times(reader, () => {
      strings(1);
      bytes(type >= rdbType.activeStream ? 16 : 8);
      times(reader, () => bytes(idBytes));
    });
    if (type === rdbType.releasedStream) times(reader, () => bytes(idBytes));
  });
  if (type < rdbType.producedStream) return;
  lengths(2);
  times(reader, () => {
    strings(1);
    times(reader, () => {
      strings(1);
      lengths(2);
    });
  });
  lengths(2);
}

/** Moves the reader past a value of this type. @throws IMPORT_DATA_DAMAGED */
export function skipValue(reader: RdbReader, type: number): void {
  const string = (): void => need(reader.skipString());
  switch (type) {
    case rdbType.list:
    case rdbType.set:
    case rdbType.listZiplists:
      times(reader, string);
      break;
    case rdbType.hash:
      times(reader, () => {
        string();
        string();
      });
      break;
    case rdbType.zset:
      times(reader, () => {
        string();
        need(reader.take(8) !== null);
      });
      break;
    case rdbType.zsetText:
      times(reader, () => {
        string();
        const length = reader.take(1)?.[0] ?? 0;
        need(length > 252 || reader.take(length) !== null);
      });
      break;
    case rdbType.listNodes:
      times(reader, () => {
        countOf(reader);
        string();
      });
      break;
    case rdbType.oldStream:
    case rdbType.stream:
    case rdbType.activeStream:
    case rdbType.producedStream:
    case rdbType.releasedStream:
      skipStream(reader, type);
      break;
    case rdbType.module:
      need(skipJson(reader));
      break;
    default:
      string();
  }
}
