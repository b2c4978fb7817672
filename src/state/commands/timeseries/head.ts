// Permanent format of the head of a series. Numbers are little-endian, and a string is
// `length u16 | bytes`.
//
//   retention u64 | ignored time u64 | ignored value f64 | samples u64 | chunk size u32 | policy u8
//   | uncompressed u8 | labels string | links string | the newest row
//
//   labels:  n × (name string | value string)
//   links:   nothing, or: has source u8 | source string | n × (lacks newest u8 | the rule's items)
//
// docs/formats/collections.md describes it.
/**
 * The head of a series has its settings, labels and rules, and its newest samples. Most writes
 * therefore change only the key's own record, and a query by label needs no other.
 * @module
 */
import { type ItemReader, type ItemWriter, Rule } from "./rule.ts";
import { putValue, type Sample, sampleAt, timeIn, viewOf } from "./samples.ts";
import { minus, putTime, type Time } from "./time.ts";

/** The position of each, plus one, is its number in the stored format and in RDB data. */
export const policies = ["block", "last", "first", "min", "max", "sum"] as const;
export type Policy = (typeof policies)[number];

export type Label = readonly [name: Buffer, value: Buffer];

export const defaultChunkBytes = 4096;
/** The room for labels, rules and the name of the source, which keeps a head below 64 KiB. */
export const descriptionBytesMax = 60_000;

const lengthBytes = 2;
const labelsOffset = 38;
/** The size of the largest rule, without the name of its destination. */
const ruleBytesMax = 128;
const none = Buffer.alloc(0);

class HeadWriter implements ItemWriter {
  readonly bytes = Buffer.alloc(64 * 1024);
  private readonly view = viewOf(this.bytes);
  at = 0;

  unsigned(value: Time): void {
    putTime(this.view, this.at, value);
    this.at += 8;
  }
  double(value: number): void {
    putValue(this.view, this.at, value);
    this.at += 8;
  }
  small(value: number, length: number): void {
    this.at = this.bytes.writeUIntLE(value, this.at, length);
  }
  raw(bytes: Buffer): void {
    this.bytes.set(bytes, this.at);
    this.at += bytes.length;
  }
  string(bytes: Buffer): void {
    this.small(bytes.length, lengthBytes);
    this.raw(bytes);
  }
}

/** Commands run one at a time, and each stores a head as soon as it has encoded it. */
const writer = new HeadWriter();

class HeadReader implements ItemReader {
  private readonly bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
  }

  private take(length: number): number {
    this.at += length;
    return this.at - length;
  }
  unsigned(): Time {
    return timeIn(this.bytes, this.take(8));
  }
  double(): number {
    return this.bytes.readDoubleLE(this.take(8));
  }
  small(length: number): number {
    return this.bytes.readUIntLE(this.take(length), length);
  }
  string(): Buffer {
    const length = this.small(lengthBytes);
    return length === 0 ? none : this.bytes.subarray(this.take(length), this.at);
  }
}

export const labelBytesOf = ([name, value]: Label): number =>
  2 * lengthBytes + name.length + value.length;

/** Like `Head.hasLinks`, without decoding. */
export const hasLinksIn = (head: Buffer): boolean =>
  head.readUInt16LE(labelsOffset + lengthBytes + head.readUInt16LE(labelsOffset)) > 0;

export class Head {
  /** In milliseconds before the newest sample, or 0 to keep all samples. */
  retention: Time = 0;
  /** The two limits of IGNORE. */
  ignoredTime: Time = 0;
  ignoredValue = 0;
  /** The number of stored samples, including those beyond the retention. */
  count = 0;
  /** These two are only reported, and passed on to Redis. */
  chunkBytes = defaultChunkBytes;
  isUncompressed = false;
  /** Null in some series from Redis. It then acts as "block". */
  policy: Policy | null = "block";
  /** The name of the series whose rule writes to this one. */
  source: Buffer | null = null;
  rules: Rule[] = [];
  /** The packed samples after those in the tree. It is empty only if the series is. */
  newestRow: Buffer = none;
  private packedLabels: Buffer = none;

  /** The result refers to `bytes`, which must not change. */
  static decode(bytes: Buffer): Head {
    const head = new Head();
    const reader = new HeadReader(bytes);
    head.retention = reader.unsigned();
    head.ignoredTime = reader.unsigned();
    head.ignoredValue = reader.double();
    head.count = Number(reader.unsigned());
    head.chunkBytes = reader.small(4);
    head.policy = policies[reader.small(1) - 1] ?? null;
    head.isUncompressed = reader.small(1) === 1;
    head.packedLabels = reader.string();
    const linksEnd = reader.small(lengthBytes) + reader.at;
    if (reader.at < linksEnd) {
      const hasSource = reader.small(1) === 1;
      const source = reader.string();
      head.source = hasSource ? source : null;
    }
    while (reader.at < linksEnd) {
      const lacksNewest = reader.small(1) === 1;
      const rule = Rule.read(reader);
      rule.lacksNewest = lacksNewest;
      head.rules.push(rule);
    }
    head.newestRow = bytes.subarray(linksEnd);
    return head;
  }

  /** @returns a view that is valid until the next call. */
  encode(): Buffer {
    writer.at = 0;
    writer.unsigned(this.retention);
    writer.unsigned(this.ignoredTime);
    writer.double(this.ignoredValue);
    writer.unsigned(this.count);
    writer.small(this.chunkBytes, 4);
    writer.small(this.policy === null ? 0 : policies.indexOf(this.policy) + 1, 1);
    writer.small(Number(this.isUncompressed), 1);
    writer.string(this.packedLabels);
    writer.small(0, lengthBytes);
    if (this.hasLinks) this.encodeLinks();
    writer.raw(this.newestRow);
    return writer.bytes.subarray(0, writer.at);
  }

  private encodeLinks(): void {
    const start = writer.at;
    writer.small(Number(this.source !== null), 1);
    writer.string(this.source ?? none);
    for (const rule of this.rules) {
      writer.small(Number(rule.lacksNewest), 1);
      rule.write(writer);
    }
    writer.bytes.writeUInt16LE(writer.at - start, start - lengthBytes);
  }

  get newest(): Sample | null {
    return this.newestRow.length === 0 ? null : sampleAt(this.newestRow, -1);
  }

  /** True if IGNORE drops this sample, unless its command has another policy than "last". */
  ignores(time: Time, value: number): boolean {
    const newest = this.policy === "last" && this.source === null ? this.newest : null;
    if (newest === null || time < newest.time) return false;
    const isSoon = minus(time, newest.time) <= this.ignoredTime;
    return isSoon && Math.abs(value - newest.value) <= this.ignoredValue;
  }

  get hasLabels(): boolean {
    return this.packedLabels.length > 0;
  }

  get labels(): Label[] {
    const reader = new HeadReader(this.packedLabels);
    const labels: Label[] = [];
    while (reader.at < this.packedLabels.length) labels.push([reader.string(), reader.string()]);
    return labels;
  }

  /** Together they must have at most `descriptionBytesMax`. */
  set labels(labels: readonly Label[]) {
    writer.at = 0;
    for (const text of labels.flat()) writer.string(text);
    this.packedLabels = Buffer.from(writer.bytes.subarray(0, writer.at));
  }

  get hasLinks(): boolean {
    return this.source !== null || this.rules.length > 0;
  }

  /** The names of its source and its destinations. The other keys may no longer agree. */
  get links(): Buffer[] {
    const names = this.rules.map(({ destination }) => destination);
    return this.source === null ? names : [this.source, ...names];
  }

  /** What counts towards `descriptionBytesMax`. */
  get descriptionBytes(): number {
    let bytes = this.packedLabels.length + (this.source?.length ?? 0);
    for (const { destination } of this.rules) bytes += ruleBytesMax + destination.length;
    return bytes;
  }

  /** Forgets the links to the keys with this name. */
  unlink(name: Buffer): void {
    if (this.source?.equals(name)) this.source = null;
    this.rules = this.rules.filter(({ destination }) => !destination.equals(name));
  }

  unlinkAll(): void {
    this.source = null;
    this.rules = [];
  }
}
