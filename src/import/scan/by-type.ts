/**
 * Reads a value in pages with the commands of its type, and encodes it in RDB format. This replaces
 * DUMP where a service hides it, or where the value is so large that DUMP would block the source.
 * The pages are not a snapshot, but a key that changes meanwhile is read again.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { doubleOf } from "../../state/commands/doubles.ts";
import { blobParts } from "../../state/commands/rdb/blobs.ts";
import { jsonParts } from "../../state/commands/rdb/json.ts";
import { rdbType } from "../../state/commands/rdb/payload.ts";
import { encodeLength } from "../../state/commands/rdb/strings.ts";
import { timedHashVersion, timedTable } from "../../state/commands/rdb/timed-hash.ts";
import type { BlobType } from "../../state/commands/value-types/row.ts";
import { blobTypes, formRows } from "../../state/commands/value-types/table.ts";
import type { RdbValue } from "../rdb/records.ts";
import type { ScanSource } from "./source.ts";

export const pageElements = 1000;
/** Valkey's hash with expiring fields has no lower bound to compute, so it suits paged reading. */
export const version = timedHashVersion.valkey;
/** SCAN repeats elements only while a table shrinks. Repeating one of a huge value is harmless. */
const rememberedMax = 1_000_000;

const otherValue =
  /^(Existing key has wrong|NOGROUP|(ERR )?WRONGTYPE|ERR (no such key|not found|TSDB: the key))/;

/** The loader decodes the data at once, so compressing it would only cost time. */
const plainString = (value: Buffer): Buffer[] => [encodeLength(value.length), value];

/** The key was deleted or replaced while it was being read. */
export class KeyChanged extends Error {}

/** The value has more than the target could store. The message names its kind. */
export class Unstorable extends Error {}

/** Runs a read of the key. @throws KeyChanged, IMPORT_SOURCE_FAILED. */
export async function ask(source: ScanSource, ...words: Word[]): Promise<Value> {
  const [reply] = await source.client.exchange([words]);
  if (reply instanceof ReplyError && otherValue.test(reply.message)) throw new KeyChanged();
  return source.checked(words[0], reply);
}

/** The pages of a SCAN command, as rows of `width` words, without repeated elements. */
async function* scanRows(source: ScanSource, command: string, key: Buffer, width: number) {
  const seen = new Set<string>();
  let cursor = "0";
  do {
    const page = await ask(source, command, key, cursor, "COUNT", `${pageElements}`);
    const [next, words] = page as [Buffer, Buffer[]];
    const rows: Buffer[][] = [];
    for (let at = 0; at < words.length; at += width) {
      const name = words[at].toString("latin1");
      if (seen.has(name)) continue;
      if (seen.size < rememberedMax) seen.add(name);
      rows.push(words.slice(at, at + width));
    }
    yield rows;
    cursor = String(next);
  } while (cursor !== "0");
}

/** A count, followed by the elements of all pages. @throws KeyChanged if there are none. */
async function collect<Row>(
  type: number,
  pages: AsyncIterable<Row[]>,
  encode: (rows: Row[]) => Buffer[] | Promise<Buffer[]>,
): Promise<RdbValue> {
  const parts: Buffer[] = [];
  let count = 0;
  for await (const rows of pages) {
    if (rows.length > 0) parts.push(Buffer.concat(await encode(rows)));
    count += rows.length;
  }
  if (count === 0) throw new KeyChanged();
  return { type, version, parts: [encodeLength(count)].concat(parts) };
}

async function readString(source: ScanSource, key: Buffer): Promise<RdbValue> {
  const value = (await ask(source, "GET", key)) as Buffer | null;
  if (value === null) throw new KeyChanged();
  return { type: rdbType.string, version, parts: plainString(value) };
}

async function readDocument(source: ScanSource, key: Buffer): Promise<RdbValue> {
  const text = (await ask(source, "JSON.GET", key)) as Buffer | null;
  if (text === null) throw new KeyChanged();
  return { type: rdbType.module, version, parts: jsonParts(text) };
}

function readList(source: ScanSource, key: Buffer): Promise<RdbValue> {
  async function* pages() {
    // A list that keeps growing must not keep the import busy.
    const length = Number(await ask(source, "LLEN", key));
    for (let at = 0; at < length; at += pageElements)
      yield (await ask(source, "LRANGE", key, `${at}`, `${at + pageElements - 1}`)) as Buffer[];
  }
  return collect(rdbType.list, pages(), (elements) => elements.flatMap(plainString));
}

/** @throws Unstorable if a member has an expiry, without which it would stay forever. */
function readSet(source: ScanSource, key: Buffer): Promise<RdbValue> {
  async function* pages() {
    for await (const rows of scanRows(source, "SSCAN", key, 1)) {
      if (rows.length === 0) continue;
      const members = rows.flat();
      const reply = await source.memberExpiries(key, members);
      if (reply instanceof ReplyError && reply.code === "WRONGTYPE") throw new KeyChanged();
      const times = source.checked("SPEXPIRETIME", reply) as number[];
      if (times.some((time) => time >= 0)) throw new Unstorable("a set with expiring members");
      // -2 marks a member that has just expired or was deleted.
      yield members.filter((_, n) => times[n] !== -2);
    }
  }
  return collect(rdbType.set, pages(), (members) => members.flatMap(plainString));
}

function readSortedSet(source: ScanSource, key: Buffer): Promise<RdbValue> {
  const encode = ([member, text]: Buffer[]): Buffer[] => {
    const score = Buffer.alloc(8);
    score.writeDoubleLE(doubleOf(String(text)));
    return [...plainString(member), score];
  };
  return collect(rdbType.zset, scanRows(source, "ZSCAN", key, 2), (rows) => rows.flatMap(encode));
}

function readHash(source: ScanSource, key: Buffer): Promise<RdbValue> {
  const table = timedTable("valkey", 0, 0);
  return collect(table.type, scanRows(source, "HSCAN", key, 2), async (rows) => {
    const fields = rows.map(([field]) => field);
    const reply = await source.fieldExpiries(key, fields);
    if (reply instanceof ReplyError && reply.code === "WRONGTYPE") throw new KeyChanged();
    const times = source.checked("HPEXPIRETIME", reply) as number[];
    // -2 marks a field that has just expired or was deleted.
    const timeOf = (n: number): number => (times[n] === -2 ? 1 : Math.max(0, times[n] ?? 0));
    return rows.flatMap(([field, value], n) => table.row(field, value, timeOf(n)));
  });
}

type ValueReader = (source: ScanSource, key: Buffer) => Promise<RdbValue>;

/**
 * Bits that clients set meanwhile may be missing, and a key that changes is read again anyway. A
 * source whose pieces do not fit its own header has replaced the key.
 */
function blobReader(type: BlobType): ValueReader {
  return async (source, key) => {
    const pieceAt = async (iterator: number): Promise<Buffer> => {
      const [, bytes] = (await ask(source, type.commands.dump, key, `${iterator}`)) as Value[];
      if (!Buffer.isBuffer(bytes) || bytes.length === 0) throw new KeyChanged();
      return bytes;
    };
    const head = await pieceAt(0);
    const problem = type.problemOf(head);
    if (problem !== null) throw new Unstorable(problem);
    const parts: Buffer[] = [];
    for (const part of blobParts(type, head)) {
      parts.push("from" in part ? encodeLength(part.to - part.from) : part);
      if (!("from" in part)) continue;
      for (let at = part.from; at < part.to; at += parts[parts.length - 1].length) {
        const bytes = await pieceAt(at + 1);
        if (at + bytes.length > part.to) throw new KeyChanged();
        parts.push(bytes);
      }
    }
    return { type: rdbType.module, version, parts };
  };
}

/** By the reply to TYPE. */
export const valueReaders: Readonly<Record<string, ValueReader>> = {
  string: readString,
  list: readList,
  set: readSet,
  zset: readSortedSet,
  hash: readHash,
  [formRows.json.name]: readDocument,
  ...Object.fromEntries(blobTypes.map((type) => [type.name, blobReader(type)])),
};
