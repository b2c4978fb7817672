/**
 * Turns a source value into read commands for the target, each with its expected reply. A large
 * value is checked with many commands, so that neither copy has to be held in memory in full.
 * @module
 */
import type { Word } from "../../resp/requests.ts";
import type { Value } from "../../resp/values.ts";
import { doubleOf } from "../../state/commands/doubles.ts";
import { expireAtMax } from "../../state/commands/expiry.ts";
import { rdbType, streamTypes } from "../../state/commands/rdb/payload.ts";
import { iteratorOf } from "../../state/commands/value-types/blobs.ts";
import { areEqual } from "../../state/json/compare.ts";
import { wholeOf } from "../../state/json/text.ts";
import { Budget } from "../../state/keyspace/budget.ts";
import { fieldExpireAtMax } from "../../state/keyspace/pages/field-value.ts";
import type { Findings } from "../findings.ts";
import { nextBlobType, readSourceBlob } from "../rdb/blobs.ts";
import { type Chunk, chunksOf } from "../rdb/chunks.ts";
import { type RdbInput, stringOf } from "../rdb/input.ts";
import { readDocument } from "../rdb/json.ts";
import type { Entry } from "../rdb/scanner.ts";
import { isNextSeries } from "../rdb/series.ts";
import { entriesOf, idText, readStream, type StreamGroup } from "../rdb/stream.ts";
import { expiryShiftMs, isShifted, keptTime, shiftedTime } from "../times.ts";
import type { Ask, Check } from "./check.ts";
import type { SeriesChecks } from "./series.ts";

/** The tolerated clock skew between the target and this machine. */
const skewMs = 1000;
const pendingAtOnce = 500;
/** Up to this RDB version (Redis 6.2), a source sends relative times, which arrive with a delay. */
const relativeVersionMax = 9;
export const delayMsMax = 300_000;

/** True if the target may have deleted a key or field with this expiry. */
export const isDue = (at: number): boolean => at > 0 && at <= Date.now() + skewMs;

type Expected = Word | number | bigint | readonly Expected[];

function isSame(found: Value | undefined, expected: Expected): boolean {
  if (Array.isArray(expected))
    return (
      Array.isArray(found) &&
      found.length === expected.length &&
      expected.every((item, n) => isSame(found[n], item))
    );
  if (expected instanceof Uint8Array) return Buffer.isBuffer(found) && found.equals(expected);
  return String(found) === String(expected);
}

const equal = (part: string, words: readonly Word[], expected: Expected): Check => ({
  part,
  words,
  accepts: (reply) => isSame(reply, expected),
});

/**
 * While an import is unfinished, the target has the shifted time. @param at - The expiry, or 0 for
 * none.
 */
function isSameTime(found: Value, at: number, max: number): boolean {
  if (at === 0) return found === -1;
  const kept = keptTime(at, max);
  return found === Math.min(at, max) || found === kept || found === shiftedTime(kept);
}

function isDelayedTime(found: number, { version, expireAt }: Entry): boolean {
  const delayMs = (isShifted(found) ? found - expiryShiftMs : found) - expireAt;
  return version <= relativeVersionMax && expireAt > 0 && delayMs > -skewMs && delayMs < delayMsMax;
}

/** Checks each item of a reply. */
const each = (
  part: string,
  words: Word[],
  accepts: (item: Value, n: number) => boolean,
): Check => ({
  part,
  words,
  accepts: (reply) => Array.isArray(reply) && reply.every(accepts),
});

const everySecond = (words: Word[], first: number): Word[] =>
  words.filter((_, n) => n % 2 === first);

/** @param done - The number of elements that precede this chunk. */
function checksOf(key: Buffer, { kind, words, expiries }: Chunk, done: number): Check[] {
  if (kind === "list")
    return [equal("elements", ["LRANGE", key, `${done}`, `${done + words.length - 1}`], words)];
  if (kind === "set") return [each("members", ["SMISMEMBER", key, ...words], (has) => has === 1)];
  const even = everySecond(words, 0);
  const odd = everySecond(words, 1);
  if (kind === "zset") {
    const isScore = (score: Value, n: number) => doubleOf(`${score}`) === doubleOf(`${even[n]}`);
    return [each("members or scores", ["ZMSCORE", key, ...odd], isScore)];
  }
  const timeOf = (n: number): number => expiries?.[n] ?? 0;
  const times = ["HPEXPIRETIME", key, "FIELDS", `${even.length}`, ...even];
  return [
    each("fields", ["HMGET", key, ...even], (value, n) =>
      value === null ? isDue(timeOf(n)) : isSame(value, odd[n]),
    ),
    each("field expiries", times, (at, n) =>
      at === -2 ? true : isSameTime(at, timeOf(n), fieldExpireAtMax),
    ),
  ];
}

const lengthCommands = { list: "LLEN", set: "SCARD", hash: "HLEN", zset: "ZCARD" } as const;

/** @returns the time when the last element expires, or 0 if it never does. */
async function askCollection(input: RdbInput, entry: Entry, ask: Ask): Promise<number> {
  const { key } = entry;
  const times: number[] = [];
  let count = 0;
  let command = "EXISTS";
  for await (const chunk of chunksOf(input, entry)) {
    const { kind, words, expiries = [] } = chunk;
    for (const check of checksOf(key, chunk, count)) await ask(check);
    count += kind === "list" || kind === "set" ? words.length : words.length / 2;
    command = lengthCommands[kind];
    times.push(...expiries.filter((at) => at > 0));
  }
  const accepts = (found: Value): boolean =>
    Number(found) <= count && Number(found) >= count - times.filter(isDue).length;
  await ask({ part: "number of elements", words: [command, key], accepts });
  return times.length < count ? 0 : times.reduce((last, at) => Math.max(last, at), 1);
}

/** Redis reorders the members of an object when it deletes one, so their order is ignored. */
async function askDocument(input: RdbInput, { key }: Entry, ask: Ask): Promise<void> {
  const { text } = await readDocument(input);
  const accepts = (found: Value): boolean =>
    text !== null &&
    Buffer.isBuffer(found) &&
    areEqual(text, wholeOf(text), found, wholeOf(found), new Budget());
  await ask({ part: "value", words: ["JSON.GET", key], accepts });
}

async function askModuleValue(input: RdbInput, entry: Entry, ask: Ask): Promise<void> {
  const type = await nextBlobType(input);
  if (type === undefined) return askDocument(input, entry, ask);
  const blob = await readSourceBlob(input, type);
  // The import has reported that it left this value out.
  if (typeof blob === "string") return;
  const read = (iterator: number): Word[] => [type.commands.dump, entry.key, `${iterator}`];
  await ask(equal("parameters or counts", read(0), [1, blob.head]));
  for (const piece of blob.pieces)
    await ask(equal("value", read(piece.offset + 1), [iteratorOf(piece), piece.bytes]));
}

/** The values of the given fields in an XINFO reply. */
function picked(reply: Value, ...names: string[]): Value[] {
  const items = Array.isArray(reply) ? reply : [];
  const at = (name: string) => items.findIndex((item, n) => n % 2 === 0 && `${item}` === name);
  return names.map((name) => items[at(name) + 1]);
}

/** Checks that an XINFO reply has at least `countMin` rows, and that each is one of these. */
function rowsCheck(
  part: string,
  words: Word[],
  names: string[],
  rows: Expected[][],
  countMin = rows.length,
): Check {
  const nameOf = (row: readonly unknown[]): string => (row[0] as Buffer).toString("latin1");
  const byName = new Map(rows.map((row) => [nameOf(row), row]));
  const isKnown = (row: Value[]): boolean => isSame(row, byName.get(nameOf(row)) ?? []);
  const accepts = (reply: Value): boolean =>
    Array.isArray(reply) &&
    reply.length >= countMin &&
    reply.every((row) => isKnown(picked(row, "name", ...names)));
  return { part, words, accepts };
}

function pendingOf({ consumers, released }: StreamGroup) {
  return [...consumers, { name: Buffer.alloc(0), pending: released }]
    .flatMap(({ name, pending }) => pending.map((row) => ({ ...row, name })))
    .sort((one, other) => Number(one.id - other.id));
}

async function askGroup(key: Buffer, group: StreamGroup, ask: Ask): Promise<void> {
  const consumers = group.consumers.map(({ name, pending }) => [name, pending.length]);
  // A source does not replicate a consumer whose only commands were unsuccessful claims.
  const words = ["XINFO", "CONSUMERS", key, group.name];
  await ask(rowsCheck("consumers", words, ["pending"], consumers, 0));
  const pending = pendingOf(group);
  for (let at = 0; at < pending.length; at += pendingAtOnce) {
    const some = pending.slice(at, at + pendingAtOnce);
    const words = ["XPENDING", key, group.name, idText(some[0].id), "+", `${some.length}`];
    // A row has the id, the consumer, the time since the last delivery, and the delivery count.
    const owners = some.map(({ id, name }) => [idText(id), name]);
    const hasOwners = (reply: Value): boolean =>
      isSame(
        (reply as Value[][]).map((row) => row.slice(0, 2)),
        owners,
      );
    await ask({ part: "pending entries", words, accepts: hasOwners });
    const hasCount = (row: Value, n: number) => isSame((row as Value[])[3], some[n]?.deliveries);
    await ask({ ...each("delivery counts", words, hasCount), isUnreplicated: true });
  }
}

async function askStream(input: RdbInput, { key, type }: Entry, ask: Ask): Promise<void> {
  // The length that a file states may be wrong.
  let length = 0;
  const { lastId, groups } = await readStream(input, type, (node) => {
    const entries = entriesOf(node).map(({ id, fields }) => [idText(id), fields] as const);
    if (entries.length === 0) return null;
    length += entries.length;
    const words = ["XRANGE", key, entries[0][0], "+", "COUNT", `${entries.length}`];
    return ask(equal("entries", words, entries));
  });
  await ask({
    part: "length or last id",
    words: ["XINFO", "STREAM", key],
    accepts: (reply) =>
      isSame(picked(reply, "length", "last-generated-id"), [length, idText(lastId)]),
  });
  const rows = groups.map(({ name, lastId: delivered, consumers, released }) => {
    const count = consumers.reduce((sum, { pending }) => sum + pending.length, released.length);
    return [name, idText(delivered), count];
  });
  await ask(rowsCheck("groups", ["XINFO", "GROUPS", key], ["last-delivered-id", "pending"], rows));
  for (const group of groups) await askGroup(key, group, ask);
}

/** Bytes 8 to 15 of a HyperLogLog cache its cardinality, which PFCOUNT on either side changes. */
function stringCheck(key: Buffer, value: Buffer): Check {
  if (value.toString("latin1", 0, 4) !== "HYLL") return equal("value", ["GET", key], value);
  const withoutCache = (bytes: Buffer) => Buffer.concat([bytes.subarray(0, 8), bytes.subarray(16)]);
  const accepts = (reply: Value): boolean =>
    Buffer.isBuffer(reply) && withoutCache(reply).equals(withoutCache(value));
  return { part: "value", words: ["GET", key], accepts };
}

interface Context {
  /** The tolerance for the expiries of keys. */
  readonly driftMs: number;
  readonly series: SeriesChecks;
  readonly findings: Findings;
}

/** Reads the value at the input's position, and emits all checks for its key. */
export async function askKey(
  input: RdbInput,
  entry: Entry,
  { driftMs, series, findings }: Context,
  ask: Ask,
) {
  const { key, type, expireAt } = entry;
  let emptyAt = 0;
  if (type === rdbType.string) await ask(stringCheck(key, await input.read(stringOf)));
  else if (type === rdbType.module && (await input.read(isNextSeries)))
    await series.ask(input, entry, findings, ask);
  else if (type === rdbType.module) await askModuleValue(input, entry, ask);
  else if (streamTypes.includes(type)) await askStream(input, entry, ask);
  else emptyAt = await askCollection(input, entry, ask);
  const isNear = (at: number) => expireAt > 0 && Math.abs(at - expireAt) < driftMs;
  const accepts = (at: Value) =>
    at === -2
      ? isDue(emptyAt)
      : isSameTime(at, expireAt, expireAtMax) ||
        isDelayedTime(Number(at), entry) ||
        isNear(Number(at));
  await ask({ part: "expiry", words: ["PEXPIRETIME", key], accepts });
}
