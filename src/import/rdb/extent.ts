/**
 * Finds the end of a value in RDB data without decoding it (rdb.c in Redis 8.8).
 * @module
 */

import { skipJson } from "../../state/commands/rdb/json.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import { Invalid, skipStream } from "../../state/commands/rdb/stream-reading.ts";
import type { RdbReader } from "../../state/commands/rdb/strings.ts";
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
      try {
        skipStream(reader, type);
      } catch (error) {
        throw error instanceof Invalid ? corrupted("a stream is invalid") : error;
      }
      break;
    case rdbType.module:
      need(skipJson(reader));
      break;
    default:
      string();
  }
}
