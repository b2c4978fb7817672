/**
 * Reads keys with DUMP and PEXPIRETIME, and returns them as RDB data. It asks for their sizes
 * first, which bounds the memory of both sides.
 *
 * Hazard: a value in an unknown encoding may hold more than the commands of its type show, and a
 * comparison would overlook the same part. Such a key is therefore reported as unsupported.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { isPayload, versionIn } from "../../state/commands/rdb/payload.ts";
import { InvalidSeries } from "../../state/commands/timeseries/rule.ts";
import { seriesType } from "../../state/commands/timeseries/type.ts";
import { type Findings, type KeyPlace, keyText } from "../findings.ts";
import type { Typed } from "../rdb/chunks.ts";
import { equivalentType, isSkippable, typeInWords, typeNameInWords } from "../rdb/foreign.ts";
import { corrupted, type RdbInput } from "../rdb/input.ts";
import { newerType, withKnownVersion } from "../rdb/newer.ts";
import { inputOf, keyRecord, libraryRecord, type RdbValue, valueIn } from "../rdb/records.ts";
import { isSeriesPayload } from "../rdb/series.ts";
import { withLinks } from "../series-info.ts";
import type { Shard } from "../shards.ts";
import { ask, KeyChanged, version as typedVersion, Unstorable, valueReaders } from "./by-type.ts";
import { RuleLinks } from "./rule-links.ts";
import { readSeries } from "./series-by-type.ts";
import { isUnavailable, keyPagesOf, ScanSource } from "./source.ts";
import { readStream } from "./stream-by-type.ts";

/** An expiry that was computed from PTTL is late by the time that the reply took. */
export const expiryDriftMs = 2000;

const batchBytesMax = 4 << 20;
/** DUMP blocks the source for some 10 ms per megabyte. */
const dumpedBytesMax = 8 << 20;
/** A stream or a time series is dumped much faster, and only DUMP shows all of its state. */
const dumpedStreamBytesMax = 256 << 20;
/** The assumed size of an element, if the source hides MEMORY USAGE. */
const elementBytes = 100;

const lengthCommands: Readonly<Record<string, string>> = {
  string: "STRLEN",
  list: "LLEN",
  set: "SCARD",
  zset: "ZCARD",
  hash: "HLEN",
  stream: "XLEN",
};

/** An error or an invalid reply counts as 0. */
const sizeIn = (reply: Value): number => Math.max(0, Number(reply) || 0);

/** @param name - The reply to TYPE. */
function encodingInWords(name: string, encoding: Typed): string {
  if (newerType(encoding) === null) return typeInWords(encoding);
  const numbers = `type ${encoding.type} in RDB version ${encoding.version}`;
  const example = name === "set" ? ", perhaps with expiring members" : "";
  return `${typeNameInWords(name)} in a newer encoding (${numbers})${example}`;
}

interface SizedKey {
  readonly key: Buffer;
  readonly bytes: number;
}

/** Some keys of one database. Those that the source does not have are absent from the input. */
export interface Batch {
  readonly keys: readonly SizedKey[];
  readonly inputs: readonly RdbInput[];
}

export class ValueSource {
  readonly ruleLinks = new RuleLinks();
  private readonly source: ScanSource;
  private readonly findings: Findings;

  constructor(source: ScanSource, findings: Findings) {
    this.source = source;
    this.findings = findings;
  }

  /** @throws IMPORT_SOURCE_FAILED, IMPORT_DATA_*. */
  async *read(database: number, keys: readonly Buffer[]): AsyncGenerator<Batch> {
    await this.source.select(database);
    let batch: SizedKey[] = [];
    let bytes = 0;
    for (const sized of await this.measure(keys)) {
      if (batch.length > 0 && bytes + sized.bytes > batchBytesMax) {
        yield await this.readBatch(database, batch);
        batch = [];
        bytes = 0;
      }
      batch.push(sized);
      bytes += sized.bytes;
    }
    if (batch.length > 0) yield await this.readBatch(database, batch);
  }

  /** The function libraries, as RDB data. */
  async libraries(): Promise<RdbInput> {
    const libraries = await this.source.libraries();
    if (libraries === null) this.findings.unsupported("functions that FUNCTION LIST may not show");
    return inputOf(typedVersion, 0, (libraries ?? []).flatMap(libraryRecord));
  }

  private askEach(command: string, keys: readonly Buffer[]): Promise<Value[]> {
    return this.source.client.callAll(keys.map((key) => [command, key]));
  }

  private async measure(keys: readonly Buffer[]): Promise<SizedKey[]> {
    const { source } = this;
    const usages = await source.optional(keys.map((key) => ["MEMORY", "USAGE", key]));
    if (usages !== null) return keys.map((key, n) => ({ key, bytes: sizeIn(usages[n]) }));
    const types = (await this.askEach("TYPE", keys)).map(String);
    const lengths = await source.client.exchange(
      keys.map((key, n) => [lengthCommands[types[n]] ?? "EXISTS", key]),
    );
    return keys.map((key, n) => {
      const length = sizeIn(lengths[n]);
      return { key, bytes: types[n] === "string" ? length : length * elementBytes };
    });
  }

  private async readBatch(database: number, batch: readonly SizedKey[]): Promise<Batch> {
    const bytes = batch.reduce((sum, one) => sum + one.bytes, 0);
    assert(batch.length === 1 || bytes <= batchBytesMax, "a large key is not alone in its batch");
    const keys = batch.map(({ key }) => key);
    const payloads = (await this.isDumped(batch[0]))
      ? await this.source.optional(keys.map((key) => ["DUMP", key]))
      : null;
    const values = await Promise.all(
      keys.map((key, n) => this.valueOf(database, key, payloads?.[n])),
    );
    const expiries = await this.expiriesOf(keys);
    assert(this.source.selected === database, "a batch was read from another database");
    const records = new Map<number, Buffer[][]>();
    for (const [n, value] of values.entries()) {
      if (value === null || expiries[n] === -2n) continue;
      if (!records.has(value.version)) records.set(value.version, []);
      records.get(value.version)?.push(keyRecord(keys[n], value, expiries[n]));
    }
    const inputs = [...records].map(([version, some]) => inputOf(version, database, some.flat()));
    return { keys: batch, inputs };
  }

  /** A key that is too large for DUMP is alone in its batch. */
  private async isDumped({ key, bytes }: SizedKey): Promise<boolean> {
    if (bytes <= dumpedBytesMax) return true;
    const type = String(await this.source.client.call("TYPE", key));
    if (type === "stream" || type === seriesType.name) return bytes <= dumpedStreamBytesMax;
    return !(type in valueReaders);
  }

  /** @returns null if the key is absent or skipped. */
  private valueOf(database: number, key: Buffer, reply: Value | undefined) {
    if (reply === undefined || isUnavailable(reply)) return this.readByType(database, key);
    const dumped = this.source.checked("DUMP", reply) as Buffer | null;
    if (dumped === null) return null;
    const payload = withKnownVersion(dumped);
    // A service whose DUMP has a format of its own reveals no more than one that hides DUMP.
    if (!isPayload(payload)) return this.readByType(database, key);
    const encoding = { type: dumped[0], version: versionIn(dumped) };
    if (newerType(encoding) !== null || !isSkippable(encoding))
      return this.readByType(database, key, encoding);
    if (!isSeriesPayload(payload)) return valueIn(payload);
    const place = { key, database };
    return this.unlessSkipped(place, async () =>
      withLinks(valueIn(payload), await this.seriesInfo(database, key), place, this.findings),
    );
  }

  private async seriesInfo(database: number, key: Buffer): Promise<Value> {
    const info = await ask(this.source, "TS.INFO", key);
    this.ruleLinks.note(database, key, info);
    return info;
  }

  /** @returns null if the key has changed meanwhile, or the target cannot store it. */
  private async unlessSkipped(
    place: KeyPlace,
    read: () => Promise<RdbValue>,
  ): Promise<RdbValue | null> {
    try {
      return await read();
    } catch (error) {
      if (error instanceof Unstorable || error instanceof InvalidSeries)
        this.findings.unsupported(error.message, place);
      else if (!(error instanceof KeyChanged)) throw error;
      return null;
    }
  }

  /** @param unread - The encoding in the key's DUMP payload, if the scanner cannot read it. */
  private async readByType(
    database: number,
    key: Buffer,
    unread?: Typed,
  ): Promise<RdbValue | null> {
    const { source, findings } = this;
    const place = { key, database };
    const type = String(await source.client.call("TYPE", key));
    const lose = () => findings.alters(`left out: ${keyText(place)}: the ids of XADD with IDMP`);
    if (type === "none") return null;
    return this.unlessSkipped(place, async () => {
      if (unread !== undefined && equivalentType(unread) !== type)
        throw new Unstorable(encodingInWords(type, unread));
      if (type === "stream") return readStream(source, key, lose);
      if (type === seriesType.name)
        return readSeries(source, place, await this.seriesInfo(database, key), findings);
      if (Object.hasOwn(valueReaders, type)) return valueReaders[type](source, key);
      throw new Unstorable(typeNameInWords(type));
    });
  }

  /** Milliseconds since 1970; -1 for a key without an expiry, and -2 for an absent key. */
  private async expiriesOf(keys: readonly Buffer[]): Promise<bigint[]> {
    const { source } = this;
    const times = await source.optional(keys.map((key) => ["PEXPIRETIME", key]));
    const replies = times ?? (await this.askEach("PTTL", keys));
    const baseMs = times === null ? BigInt(Date.now()) : 0n;
    return replies.map((reply) => {
      if (reply instanceof ReplyError) source.checked("PEXPIRETIME", reply);
      if (typeof reply !== "number" && typeof reply !== "bigint")
        throw corrupted("an expiry is invalid");
      return reply < 0 ? BigInt(reply) : baseMs + BigInt(reply);
    });
  }
}

/** Calls `read` with successive parts of a master's data, which together replace a snapshot. */
export async function readByScan(
  master: Shard,
  findings: Findings,
  read: (input: RdbInput) => Promise<unknown>,
): Promise<void> {
  const source = await ScanSource.open(master.endpoint);
  try {
    const values = new ValueSource(source, findings);
    await read(await values.libraries());
    for await (const { database, keys } of keyPagesOf(source, master))
      for await (const { inputs } of values.read(database, keys))
        for (const input of inputs) await read(input);
  } finally {
    source.client.close();
  }
}
