/**
 * Completes a time series that was read from a running source with what only TS.INFO shows. DUMP
 * omits the rules and the name of the source, and no command shows the state of a rule's open
 * bucket, which is therefore recomputed from the samples.
 * https://redis.io/docs/latest/commands/ts.info/
 * @module
 */
import type { Value } from "../resp/values.ts";
import { doubleOf } from "../state/commands/doubles.ts";
import { encodeHeader } from "../state/commands/rdb/series.ts";
import { RdbReader } from "../state/commands/rdb/strings.ts";
import {
  descriptionBytesMax,
  Head,
  type Label,
  labelBytesOf,
  policies,
} from "../state/commands/timeseries/head.ts";
import { aggregatorNamed } from "../state/commands/timeseries/range-options.ts";
import { InvalidSeries, Rule } from "../state/commands/timeseries/rule.ts";
import {
  countOf,
  putValue,
  type Sample,
  sampleAt,
  sampleBytes,
  valueOffset,
  viewOf,
} from "../state/commands/timeseries/samples.ts";
import { later, minus, putTime, type Time, timeOf } from "../state/commands/timeseries/time.ts";
import { type Findings, type KeyPlace, keyText, quoted } from "./findings.ts";
import type { RdbValue } from "./rdb/records.ts";
import { SeriesDecoder } from "./rdb/series.ts";
import { fieldOf } from "./scan/source.ts";

const rowsIn = (reply: Value | undefined): Value[][] =>
  Array.isArray(reply) ? reply.filter(Array.isArray) : [];

/** An absent field counts as 0, because older versions lack some. @throws InvalidSeries */
export function timeIn(reply: Value | undefined): Time {
  const text = String(reply ?? 0);
  if (!/^\d{1,19}$/.test(text)) throw new InvalidSeries();
  return timeOf(BigInt(text));
}

function ruleIn([destination, duration, name, alignment]: Value[]): Rule {
  const aggregator = aggregatorNamed(String(name));
  const grid = { duration: timeIn(duration), alignment: timeIn(alignment) };
  if (aggregator === undefined || !Buffer.isBuffer(destination) || grid.duration === 0)
    throw new InvalidSeries("a time series with a rule of an unknown kind");
  return new Rule(destination, aggregator, grid);
}

/** The names of the destinations in a reply to TS.INFO, which may be an error. */
export const destinationsIn = (info: Value | undefined): Buffer[] =>
  rowsIn(fieldOf(info, "rules")).map(([name]) => name as Buffer);

/** The settings and links in a reply to TS.INFO. No bucket is open. @throws InvalidSeries */
export function headIn(info: Value): Head {
  const field = (name: string): Value | undefined => fieldOf(info, name);
  const head = new Head();
  head.retention = timeIn(field("retentionTime"));
  head.chunkBytes = Number(timeIn(field("chunkSize")));
  head.isUncompressed = String(field("chunkType")) === "uncompressed";
  head.policy = policies.find((name) => name === String(field("duplicatePolicy"))) ?? null;
  head.ignoredTime = timeIn(field("ignoreMaxTimeDiff"));
  head.ignoredValue = doubleOf(String(field("ignoreMaxValDiff") ?? 0));
  const labels = rowsIn(field("labels")).map(([name, value]) => [name, value] as Label);
  if (labels.reduce((sum, label) => sum + labelBytesOf(label), 0) > descriptionBytesMax)
    throw new InvalidSeries(`a time series with more than ${descriptionBytesMax} bytes of labels`);
  head.labels = labels;
  head.source = (field("sourceKey") ?? null) as Buffer | null;
  head.rules = rowsIn(field("rules")).map(ruleIn);
  return head;
}

/** Packs the reply to TS.RANGE. @throws InvalidSeries */
export function samplesIn(reply: Value): Buffer {
  const rows = rowsIn(reply);
  const samples = Buffer.alloc(rows.length * sampleBytes);
  const view = viewOf(samples);
  for (const [n, [time, value]] of rows.entries()) {
    putTime(view, n * sampleBytes, timeIn(time));
    putValue(view, n * sampleBytes + valueOffset, doubleOf(String(value)));
  }
  return samples;
}

/** The oldest time that reads show. */
export const cutoffOf = ({ retention }: Head, newestTime: Time): Time =>
  retention === 0 ? 0 : later(minus(newestTime, retention), 0);

/** Passes all samples of a series through its rules, and then encodes its header. */
export class RuleReplay {
  private readonly head: Head;
  private chunks = 0;
  private count = 0;
  private oldest: Sample | null = null;
  private newest: Sample | null = null;

  constructor(head: Head) {
    this.head = head;
  }

  addChunk(samples: Buffer): void {
    const { rules } = this.head;
    const count = countOf(samples);
    this.chunks++;
    this.count += count;
    if (count === 0) return;
    this.oldest ??= sampleAt(samples, 0);
    for (let n = rules.length === 0 ? count - 1 : 0; n < count; n++) {
      const sample = sampleAt(samples, n);
      for (const rule of rules) rule.advance(this.newest, sample.time, sample.value, () => {});
      this.newest = sample;
    }
  }

  /** True if the retention may have removed a sample that counts for the open bucket. */
  private isInexact({ aggregator, bucket }: Rule): boolean {
    const { oldest, newest } = this;
    if (oldest === null || newest === null) return false;
    const cutoff = cutoffOf(this.head, newest.time);
    // This aggregator also needs the last number before the bucket.
    if (aggregator === "twa") return cutoff > 0 && !bucket.hasPredecessor;
    const start = later(bucket.start, 0);
    return cutoff > start && oldest.time > start;
  }

  header(place: KeyPlace, findings: Findings): Buffer {
    const { head, chunks, count, newest } = this;
    for (const rule of head.rules) {
      rule.include(newest);
      if (this.isInexact(rule))
        findings.alters(
          `recomputed: ${keyText(place)}: the open bucket of its rule for ` +
            `${quoted(rule.destination)} lacks any samples that the retention has removed`,
        );
    }
    return encodeHeader(Buffer.from(place.key), head, { chunks, count, newest });
  }
}

/** Adds the links in a reply to TS.INFO to a dumped series. @throws InvalidSeries */
export function withLinks(
  dumped: RdbValue,
  info: Value,
  place: KeyPlace,
  findings: Findings,
): RdbValue {
  const { source, rules } = headIn(info);
  if (source === null && rules.length === 0) return dumped;
  const [bytes] = dumped.parts;
  const reader = new RdbReader(bytes, 0, Number.POSITIVE_INFINITY);
  const decoder = new SeriesDecoder(reader);
  const chunks = bytes.subarray(reader.at);
  decoder.head.source = source;
  decoder.head.rules = rules;
  const replay = new RuleReplay(decoder.head);
  for (const samples of decoder.chunks(reader)) replay.addChunk(samples);
  return { ...dumped, parts: [replay.header(place, findings), chunks] };
}
