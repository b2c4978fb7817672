/**
 * Reads the parts of a stream in a DUMP payload, and throws for invalid ones.
 * @module
 */
import { idBytes, idOf } from "../../keyspace/streams/ids.ts";
import type { RdbReader } from "./strings.ts";

/** Thrown for invalid data, and caught by `readStream`. */
export class Invalid extends Error {}

export function need<Value>(value: Value | null | undefined): Value {
  if (value === null || value === undefined) throw new Invalid();
  return value;
}

export function check(isValid: boolean): void {
  if (!isValid) throw new Invalid();
}

export function readCount(reader: RdbReader): number {
  const count = reader.length();
  check(count >= 0);
  return count;
}

export function readList<Item>(reader: RdbReader, read: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = readCount(reader); left > 0; left--) items.push(read());
  return items;
}

/** An id as two numbers. */
export const readId = (reader: RdbReader): Buffer => idOf(need(reader.long()), need(reader.long()));

export const takeId = (reader: RdbReader): Buffer => need(reader.take(idBytes));
