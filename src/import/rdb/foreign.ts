/**
 * Skips the values in RDB data that Strongroom cannot store: module values (module.c in Redis 7.0)
 * and the arrays of Redis 8.8.
 * @module
 */
import { countOf } from "./extent.ts";
import { corrupted, type PartReader, type RdbInput } from "./input.ts";

export const moduleType = 7;
export const arrayType = 28;

/** The first byte of a payload whose key has module data attached. */
const attachedMark = 243;

export const isForeignPayload = (payload: Buffer | undefined): boolean =>
  [moduleType, arrayType, attachedMark].includes(payload?.[0] ?? 0);

const characters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
const length = 9;
const itemsAtOnce = 200;
const itemBytesMax = 256 * 1024;

/** An id consists of nine 6-bit characters and a 10-bit version. */
function moduleName(id: bigint): string {
  return Array.from({ length }, (_, n) => {
    const code = (id >> BigInt(10 + 6 * (length - 1 - n))) & 63n;
    return characters[Number(code)];
  }).join("");
}

type Pass = (reader: PartReader) => unknown;

const string: Pass = (reader) => reader.skipString();
const number: Pass = (reader) => reader.length() >= 0;
const eightBytes: Pass = (reader) => reader.take(8);

/** Indexed by the opcode that precedes an item. Opcode 0 ends a module's data. */
const moduleItems = [undefined, number, number, (r: PartReader) => r.take(4), eightBytes, string];
const arrayItems = [string, eightBytes, eightBytes, string];

function skipItem(reader: PartReader, pass: Pass | undefined): void {
  if (!pass?.(reader)) throw corrupted("a value is invalid");
}

export async function passModuleData(input: RdbInput): Promise<void> {
  const skipSome = (reader: PartReader): boolean => {
    const end = reader.at + itemBytesMax;
    for (let n = 0; n < itemsAtOnce && reader.at < end; n++) {
      const kind = countOf(reader);
      if (kind === 0) return false;
      skipItem(reader, moduleItems[kind]);
    }
    return true;
  };
  while (await input.read(skipSome));
}

/** Skips a module's value or state. @returns the name of its data type. */
export async function readModule(input: RdbInput): Promise<string> {
  const id = await input.read((reader) => reader.long() ?? 0n);
  await passModuleData(input);
  return moduleName(id);
}

/** `count | 0, or 1 and the index of the next insert | count × (index | kind | item)` */
export async function passArray(input: RdbInput): Promise<void> {
  let left = await input.read(countOf);
  if ((await input.read(countOf)) !== 0) await input.read(countOf);
  const pass = (reader: PartReader): void => {
    countOf(reader);
    skipItem(reader, arrayItems[countOf(reader)]);
  };
  while (left > 0) left -= (await input.readMany(left, itemBytesMax, pass)).length;
}
