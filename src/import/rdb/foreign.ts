/**
 * Skips the values in RDB data that Strongroom cannot store: the values of unknown modules
 * (module.c in Redis 7.0), the arrays of Redis 8.8, and the private types of KeyDB (rdb.cpp) and
 * Dragonfly (rdb_extensions.h).
 * @module
 */
import { unreadableModule } from "../../state/commands/rdb/blobs.ts";
import { moduleTypeName, nextModuleId, nextModuleType } from "../../state/commands/rdb/modules.ts";
import { rdbType, streamTypes } from "../../state/commands/rdb/payload.ts";
import { RdbReader } from "../../state/commands/rdb/strings.ts";
import { blobTypes, formRows, typeRows } from "../../state/commands/value-types/table.ts";
import { collectionKind, isCollection, type Typed } from "./chunks.ts";
import { countOf } from "./extent.ts";
import { corrupted, type PartReader, type RdbInput } from "./input.ts";
import { isCompactHashType, newerType } from "./newer.ts";

const moduleType = rdbType.module;
const arrayType = 28;
const dragonflyJsonType = 30;

/** The first byte of a payload whose key has module data attached. */
const attachedMark = 243;

export function isForeignPayload(payload: Buffer | undefined): boolean {
  if (payload?.[0] === moduleType) return !nextModuleType(new RdbReader(payload, 1));
  return [arrayType, attachedMark].includes(payload?.[0] ?? 0);
}

/** The data types under which the search modules of Redis and Valkey store their definitions. */
export const searchModules = ["ft_index0", "Vk-Search"];

/** By the name that TYPE replies with, which is also the name of a module's type in RDB data. */
const typeWords: ReadonlyMap<string, string> = new Map([
  // A type of a module is refused only if its encoding is unknown, which its noun would hide.
  ...typeRows.flatMap(({ name, noun, module }) => (module ? [] : [[name, noun] as const])),
  ...blobTypes.flatMap(({ lookalike: one }) => (one ? [[one.name, one.noun] as const] : [])),
  ["array", "an array"],
  ["vectorset", "a vector set"],
  ["MBbloomCF", "a cuckoo filter"],
  ["CMSk-TYPE", "a count-min sketch"],
  ["TopK-TYPE", "a top-k list"],
  ["TDIS-TYPE", "a t-digest"],
  ["graphdata", "a graph"],
  ["graphmeta", "a part of a graph"],
  ["trietype0", "a dictionary of search suggestions"],
]);

/** Names a type for a message. @param name - The reply to TYPE, or the type of a module. */
export const typeNameInWords = (name: string): string =>
  typeWords.get(name) ?? `a value of the module type ${name.replace(/[^\w-]/g, "?").slice(0, 20)}`;

const itemsAtOnce = 200;
const itemBytesMax = 256 * 1024;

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
  return moduleTypeName(id);
}

/** `count | 0, or 1 and the index of the next insert | count × (index | kind | item)` */
async function passArray(input: RdbInput): Promise<void> {
  let left = await input.read(countOf);
  if ((await input.read(countOf)) !== 0) await input.read(countOf);
  const pass = (reader: PartReader): void => {
    countOf(reader);
    skipItem(reader, arrayItems[countOf(reader)]);
  };
  while (left > 0) left -= (await input.readMany(left, itemBytesMax, pass)).length;
}

/** Skips a count, and that many groups of `size` strings. */
async function passStrings(input: RdbInput, size: number): Promise<void> {
  const pass = (reader: PartReader): void => skipItem(reader, string);
  for (let left = size * (await input.read(countOf)); left > 0;)
    left -= (await input.readMany(left, itemBytesMax, pass)).length;
}

/** `script | start i64 | interval i64 | keys | arguments` */
async function passCronJob(input: RdbInput): Promise<void> {
  await input.read((reader) => skipItem(reader, string));
  await input.read((reader) => reader.take(16));
  await passStrings(input, 1);
  await passStrings(input, 1);
}

/** Without `pass`, the layout is unknown. */
const foreignTypes: Readonly<
  Record<number, { readonly name: string; readonly pass?: (input: RdbInput) => Promise<void> }>
> = {
  6: { name: "a value of a module from a release candidate of Redis 4.0" },
  [moduleType]: { name: "a value of a module" },
  [arrayType]: { name: "an array", pass: passArray },
  [dragonflyJsonType]: {
    name: "a JSON document of Dragonfly",
    pass: (input) => input.read((reader) => skipItem(reader, string)),
  },
  31: { name: "a hash of Dragonfly with expiring fields", pass: (input) => passStrings(input, 3) },
  32: { name: "a set of Dragonfly with expiring members", pass: (input) => passStrings(input, 2) },
  33: { name: "a Bloom filter of Dragonfly" },
  34: { name: "a Bloom filter of Dragonfly" },
  64: { name: "a cron job of KeyDB", pass: passCronJob },
  [attachedMark]: { name: "a value to which a module has attached data" },
};

/** True if the scanner can at least find the end of such a value. */
export function isSkippable(typed: Typed): boolean {
  const { type } = typed;
  const isStored = type === rdbType.string || streamTypes.includes(type) || isCollection(typed);
  return isStored || type === moduleType || type === arrayType;
}

/**
 * Returns the reply to TYPE for an encoding that the scanner cannot read, if ordinary commands are
 * known to show all of its contents. Otherwise it returns null, because the value may hold more,
 * such as the expiries of a set's members.
 */
export function equivalentType(typed: Typed): string | null {
  if (isCompactHashType(typed)) return "hash";
  return newerType(typed) === null && typed.type === dragonflyJsonType ? formRows.json.name : null;
}

/** Skips a value. @returns what it was, or null if its end cannot be found. */
export async function skipForeign(input: RdbInput, type: number): Promise<string | null> {
  if (type === moduleType) {
    const reason = unreadableModule(await input.read(nextModuleId));
    const name = await readModule(input);
    return reason ?? typeNameInWords(name);
  }
  const foreign = foreignTypes[type];
  if (foreign?.pass === undefined) return null;
  await foreign.pass(input);
  return foreign.name;
}

/** Names any type for a message, such as "a sorted set". */
export function typeInWords(typed: Typed): string {
  const { type } = typed;
  const newer = newerType(typed);
  if (newer !== null) return newer;
  const kind = collectionKind(typed);
  if (kind !== null) return kind === "zset" ? "a sorted set" : `a ${kind}`;
  if (type === rdbType.string) return "a string";
  if (streamTypes.includes(type)) return "a stream";
  return foreignTypes[type]?.name ?? `a value of the unknown type ${type}`;
}
