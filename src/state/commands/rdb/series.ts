/**
 * Time series in RDB data: a header with the settings, labels and rules, and then chunks of
 * samples. The layout was observed from Redis 8.8.
 *
 * Hazard: payloads come from clients, and a head that could not be read again would halt the node.
 * Every field is therefore bounded, and the counters that Redis believes are recomputed.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import { Budget, type ValueSize } from "../../keyspace/budget.ts";
import { checkStringLength } from "../limits.ts";
import { sizeOfSamples } from "../timeseries/append.ts";
import {
  descriptionBytesMax,
  Head,
  type Label,
  labelBytesOf,
  policies,
} from "../timeseries/head.ts";
import { textOf } from "../timeseries/labels.ts";
import { chunkBytesMax, chunkBytesMin } from "../timeseries/options.ts";
import { Results } from "../timeseries/results.ts";
import {
  bounded,
  InvalidSeries,
  type ItemReader,
  type ItemWriter,
  Rule,
} from "../timeseries/rule.ts";
import { areOrdered, countOf, type Sample, sampleAt, sampleBytes } from "../timeseries/samples.ts";
import { Series, seriesPrice } from "../timeseries/series.ts";
import { plus, type Time, timeMax, timeOf } from "../timeseries/time.ts";
import { seriesType } from "../timeseries/type.ts";
import { decodeChunk, encodeCompressed } from "./gorilla.ts";
import { itemOpcode, moduleIdOf, versionOfId } from "./modules.ts";
import { rdbType, sealPayload } from "./payload.ts";
import { encodeLong, encodingUnits, type RdbReader, RdbWriter } from "./strings.ts";

const encodingOption = { uncompressed: 1, compressed: 2 } as const;
/** The first versions with IGNORE, and with the flag before a rule's state. */
const ignoreVersion = 8;
const ruleFlagVersion = 9;
/** The rows in one written chunk, which then has about Redis's default size. */
const chunkRows = 8;

/** More than fit into a head, because Redis keeps the rules whose destination is gone. */
const rulesMax = 1000;
/** The cost of reading the numbers of one chunk, in decoded elements. */
const chunkElements = 4;

const comparedSamples = 4096;

export interface LoadedSeries {
  readonly type: "series";
  /** It has no samples yet. */
  readonly head: Head;
  /** Packed samples. */
  readonly chunks: readonly Buffer[];
}

class RdbItemWriter implements ItemWriter {
  readonly out = new RdbWriter();

  unsigned(value: Time): void {
    this.out.u8(itemOpcode.unsigned).bytes(encodeLong(BigInt(value)));
  }
  double(value: number): void {
    const at = this.out.u8(itemOpcode.double).reserve(8);
    this.out.buffer.writeDoubleLE(value, at);
  }
  string(bytes: Buffer): void {
    this.out.u8(itemOpcode.string).string(bytes);
  }
}

/** What a header says about the chunks that follow it. */
interface Contents {
  readonly chunks: number;
  readonly count: number;
  readonly newest: Sample | null;
}

/** The encoded value up to its chunks, without the RDB type. The rules must include all samples. */
export function encodeHeader(key: Buffer, head: Head, { chunks, count, newest }: Contents): Buffer {
  const items = new RdbItemWriter();
  items.out.bytes(encodeLong(moduleIdOf(seriesType)));
  items.string(key);
  items.unsigned(head.retention);
  items.unsigned(head.chunkBytes);
  items.unsigned(encodingOption[head.isUncompressed ? "uncompressed" : "compressed"]);
  items.unsigned(newest?.time ?? 0);
  items.double(newest?.value ?? 0);
  items.unsigned(count);
  items.unsigned(head.policy === null ? 0 : policies.indexOf(head.policy) + 1);
  items.unsigned(Number(head.source !== null));
  if (head.source !== null) items.string(head.source);
  items.unsigned(head.ignoredTime);
  items.double(head.ignoredValue);
  const { labels, rules } = head;
  items.unsigned(labels.length);
  for (const text of labels.flat()) items.string(text);
  items.unsigned(rules.length);
  for (const rule of rules) rule.write(items);
  items.unsigned(chunks);
  return items.out.view();
}

/** Redis needs room in the chunk of an empty series, or it loses the next sample. */
export function encodeChunk(samples: Buffer, { isUncompressed }: Head): Buffer {
  const items = new RdbItemWriter();
  const plain = samples.length > 0 ? samples : Buffer.alloc(chunkBytesMin);
  const { numbers, bytes } = isUncompressed
    ? { numbers: [sampleAt(plain, 0).time, countOf(samples), plain.length], bytes: plain }
    : encodeCompressed(samples, chunkBytesMin);
  for (const number of numbers) items.unsigned(number);
  items.string(bytes);
  return items.out.view();
}

/** Follows the last chunk. */
export const seriesEnd = Buffer.of(itemOpcode.end);

/** The number of chunks that `chunkOf` returns. The last one is the row in the head. */
export const chunkCountOf = (series: Series): number => Math.ceil(series.rowCount / chunkRows) + 1;

export function chunkOf(series: Series, n: number): Buffer {
  if (n === chunkCountOf(series) - 1) return encodeChunk(series.head.newestRow, series.head);
  const rows: Buffer[] = [];
  series.visitRows(n * chunkRows, chunkRows, (row) => rows.push(Buffer.from(row)));
  return encodeChunk(Buffer.concat(rows), series.head);
}

/** Changes the series' head in memory, which must not be saved afterwards. */
export function headerOf(series: Series): Buffer {
  const { head } = series;
  const { count, newest } = head;
  for (const rule of head.rules) rule.include(newest);
  return encodeHeader(series.key, head, { chunks: chunkCountOf(series), count, newest });
}

/** @throws CommandError if the payload would be too long. */
export function seriesPayload(series: Series): Buffer {
  const { budget } = series.db;
  const bytes = series.head.count * sampleBytes;
  checkStringLength(bytes, 0);
  budget.pay(encodingUnits(bytes + series.head.descriptionBytes));
  budget.pay(series.head.labels.length * seriesPrice.label);
  budget.hold(2 * bytes);
  const chunks = Array.from({ length: chunkCountOf(series) }, (_, n) => chunkOf(series, n));
  return sealPayload(rdbType.module, [headerOf(series), ...chunks, seriesEnd]);
}

/**
 * The settings, the labels and the visible samples, in a form that does not depend on the rows in
 * which they are stored. A copy of the series therefore has the same parts.
 */
export function* comparableParts(series: Series): Generator<Buffer> {
  const { head, cutoff } = series;
  head.unlinkAll();
  yield encodeHeader(Buffer.alloc(0), head, { chunks: 0, count: 0, newest: head.newest });
  for (let from = cutoff, isFull = true; isFull;) {
    const part = new Results(new Budget(), 1);
    series.walk(from, timeMax, (time, value) => {
      part.addTime(time);
      part.addValue(value);
      from = plus(time, 1);
      return part.length < comparedSamples;
    });
    isFull = part.length === comparedSamples;
    yield part.bytes;
  }
}

function itemsIn(reader: RdbReader): ItemReader {
  const next = <Item>(opcode: number, read: () => Item | null | undefined): Item => {
    const item = reader.length() === opcode ? read() : null;
    if (item === null || item === undefined) throw new InvalidSeries();
    return item;
  };
  return {
    unsigned: () => timeOf(next(itemOpcode.unsigned, () => reader.long())),
    double: () => next(itemOpcode.double, () => reader.take(8)?.readDoubleLE(0)),
    string: () => next(itemOpcode.string, () => reader.string()),
  };
}

const tooMuchDescription = (): InvalidSeries =>
  new InvalidSeries(
    `a time series with more than ${descriptionBytesMax} bytes of labels and rules`,
  );

const tooLarge = (): InvalidSeries =>
  new InvalidSeries("a time series that is too large for one request");

function readLabels(items: ItemReader): Label[] {
  const labels: Label[] = [];
  let bytes = 0;
  for (let left = Number(items.unsigned()); left > 0; left--) {
    const label = [items.string(), items.string()] as const;
    bytes += labelBytesOf(label);
    if (bytes > descriptionBytesMax) throw tooMuchDescription();
    labels.push(label);
  }
  return labels;
}

function readRules(items: ItemReader, head: Head, version: number): void {
  const rules = new Map<string, Rule>();
  const count = Number(items.unsigned());
  if (count > rulesMax) throw tooMuchDescription();
  for (let left = count; left > 0; left--) {
    const rule = Rule.read(items, version >= ruleFlagVersion);
    if (rule.destination.length > descriptionBytesMax) throw tooMuchDescription();
    // Of two rules with one destination, the older one's destination has been deleted.
    const name = textOf(rule.destination);
    rules.delete(name);
    rules.set(name, rule);
  }
  head.rules = [...rules.values()];
  if (head.descriptionBytes > descriptionBytesMax) throw tooMuchDescription();
}

/**
 * Reads a series up to its chunks, beginning with the id of the module.
 * @returns a head without samples, and the number of chunks. @throws InvalidSeries
 */
export function readHeader(reader: RdbReader): { head: Head; chunks: number } {
  const version = versionOfId(reader.long() ?? 0n);
  const items = itemsIn(reader);
  const head = new Head();
  // The name of the key.
  items.string();
  head.retention = bounded(items.unsigned(), 0, timeMax);
  head.chunkBytes = Number(bounded(items.unsigned(), 1, chunkBytesMax));
  head.isUncompressed = bounded(items.unsigned(), 0, 2) === encodingOption.uncompressed;
  // The newest sample, and the number of samples.
  items.unsigned();
  items.double();
  items.unsigned();
  head.policy = policies[Number(bounded(items.unsigned(), 0, policies.length)) - 1] ?? null;
  head.source = bounded(items.unsigned(), 0, 1) === 1 ? items.string() : null;
  if (version >= ignoreVersion) {
    head.ignoredTime = bounded(items.unsigned(), 0, timeMax);
    head.ignoredValue = items.double();
    if (!(head.ignoredValue >= 0)) throw new InvalidSeries("a time series with an invalid IGNORE");
  }
  head.labels = readLabels(items);
  if (head.descriptionBytes > descriptionBytesMax) throw tooMuchDescription();
  readRules(items, head, version);
  return { head, chunks: Number(items.unsigned()) };
}

function readUncompressed(items: ItemReader): Buffer {
  // The first time may be arbitrary if the chunk is empty.
  items.unsigned();
  const length = Number(items.unsigned()) * sampleBytes;
  items.unsigned();
  const bytes = items.string();
  return bytes.subarray(0, Number(bounded(length, 0, bytes.length)));
}

function readCompressed(items: ItemReader, reader: RdbReader): Buffer {
  // The others describe the encoder's state after the last sample.
  const [, count, , firstBits, firstTime] = Array.from({ length: 10 }, () => items.unsigned());
  const bytes = items.string();
  if (count === 0) return Buffer.alloc(0);
  // Each further sample takes at least two bits.
  const samples = Number(bounded(count, 1, 4 * bytes.length + 1));
  if (!reader.admits(0, samples * sampleBytes)) throw tooLarge();
  return decodeChunk(bytes, samples, firstTime, firstBits);
}

/**
 * @param after - The time of the last sample of the earlier chunks, or -1.
 * @returns packed samples. @throws InvalidSeries
 */
export function readChunk(reader: RdbReader, { isUncompressed }: Head, after: Time): Buffer {
  const items = itemsIn(reader);
  const samples = isUncompressed ? readUncompressed(items) : readCompressed(items, reader);
  if (!areOrdered(samples, after))
    throw new InvalidSeries("a time series whose samples are out of order");
  return samples;
}

/** @returns null unless it is a valid series within the limits. `reader.problem` then says why. */
export function readSeries(reader: RdbReader): LoadedSeries | null {
  try {
    const { head, chunks: count } = readHeader(reader);
    const chunks: Buffer[] = [];
    let after: Time = -1;
    for (let left = count; left > 0; left--) {
      if (!reader.admits(chunkElements)) throw tooLarge();
      const samples = readChunk(reader, head, after);
      if (samples.length === 0) continue;
      chunks.push(samples);
      after = sampleAt(samples, -1).time;
    }
    if (reader.length() !== itemOpcode.end) throw new InvalidSeries();
    return { type: "series", head, chunks };
  } catch (error) {
    if (!(error instanceof InvalidSeries)) throw error;
    reader.problem = error.message;
    return null;
  }
}

/** The cost of `storeSeries`. */
export function seriesSize({ head, chunks }: LoadedSeries): ValueSize {
  const bytes = chunks.reduce((sum, { length }) => sum + length, 0);
  return sizeOfSamples(bytes).add(head.descriptionBytes);
}

/** The key must not exist. */
export function storeSeries(db: Database, key: Buffer, { head, chunks }: LoadedSeries): void {
  const series = Series.create(db, key, head);
  for (const samples of chunks) series.append(samples);
  series.save();
  series.announce();
}
