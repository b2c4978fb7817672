/**
 * A stored series: its head, and the rows of older samples in the tree of its blob. The key of a
 * row is the time of its first sample.
 *
 * Invariants:
 * - No row is empty, and each ends before the next begins. The head has the last one.
 * - The methods that change samples never check the budget, so the caller does that first. They
 *   change `head` only in memory, until `save`.
 *
 * Hazard: a dry run does not see the rows that it has written, so nothing here may rely on finding
 * them.
 * @module
 */
import type { Database } from "../../keyspace/api.ts";
import { bytePrice, commandPrice, keyOverheadBytes, price } from "../../keyspace/budget.ts";
import type { BlobView, FieldVisitor } from "../../keyspace/collections.ts";
import { CommandError, wrongType } from "../../keyspace/errors.ts";
import { descriptionBytesMax, Head } from "./head.ts";
import {
  countOf,
  offsetOf,
  putValue,
  type Sample,
  type SampleVisitor,
  sampleAt,
  sampleBytes,
  valueOffset,
  viewOf,
  withSample,
} from "./samples.ts";
import {
  bucketStart,
  earlier,
  later,
  minus,
  plus,
  putTime,
  seriesError,
  type Time,
  timeAt,
  timeMax,
} from "./time.ts";
import { seriesType } from "./type.ts";

/** Four rows fill a page. */
export const rowBytesMax = 30 * sampleBytes;
/** A write that adds a row deletes at most this many that lie beyond the retention. */
const trimmedRowsMax = 64;
/** The section of the tree that has the rows. */
const section = 0;

/** Costs in addition to those of the blob. They are part of the log's format. */
export const seriesPrice = {
  /** Decoding and encoding a head, each of its bytes, and each rule. */
  head: 200,
  headByte: 1 / 4,
  rule: 150,
  /** Reading a row. The tree charges this itself. */
  row: price.visit + (8 + rowBytesMax) * commandPrice.streamByte,
  /** Passing the samples of a row through a rule again. */
  replayedRow: 30 * 32,
  /** Decoding a label, and writing it to a reply or a payload. */
  label: 200,
  /** Writing a number of a reply. */
  repliedNumber: 30,
} as const;

/** What a change may need of the budget. */
export interface Cost {
  units: number;
  bytes: number;
}

const keyBytes = Buffer.alloc(8);
const keyView = viewOf(keyBytes);

/** For Redis replicas: the sample of a TS.ADD, or the two times of a TS.DEL. */
const repeatedBytes = Buffer.alloc(sampleBytes);
const repeatedView = viewOf(repeatedBytes);

const isSameSample = (sample: Sample, time: Time, value: number): boolean =>
  sample.time === time && Object.is(sample.value, value);

/** @returns a buffer that is valid until the next call. */
function keyOf(time: Time): Buffer {
  putTime(keyView, 0, earlier(later(time, 0), timeMax), false);
  return keyBytes;
}

export const tooMuchDescription = (): CommandError =>
  seriesError(
    `the labels and rules of a series may have at most ${descriptionBytesMax} bytes, including ` +
      "the names of its source and destinations. Nothing was changed",
  );

/** Null if the key does not exist, or has another type. */
export function seriesBlobAt(db: Database, key: Buffer): BlobView | null {
  const blob = db.typeOf(key) === "blob" ? db.blob(key) : null;
  return blob?.kind === seriesType.kind ? blob : null;
}

export class Series {
  readonly db: Database;
  readonly key: Buffer;
  readonly head: Head;
  private readonly blob: BlobView;

  private constructor(db: Database, key: Buffer, blob: BlobView, head: Head) {
    this.db = db;
    this.key = key;
    this.blob = blob;
    this.head = head;
  }

  /** @returns null if the key does not exist, or has another type. */
  static find(db: Database, key: Buffer): Series | null {
    const blob = seriesBlobAt(db, key);
    if (blob === null) return null;
    const bytes = Buffer.from(blob.head);
    const head = Head.decode(bytes);
    const rulesUnits = head.rules.length * seriesPrice.rule;
    db.budget.charge(seriesPrice.head + bytes.length * seriesPrice.headByte + rulesUnits);
    return new Series(db, key, blob, head);
  }

  /** @throws CommandError with the replies of Redis, unless the key is a series. */
  static require(db: Database, key: Buffer): Series {
    const series = Series.find(db, key);
    if (series !== null) return series;
    if (db.typeOf(key) === null) throw seriesError("the key does not exist");
    throw new CommandError(`ERR ${wrongType().message}`);
  }

  /** The key must not exist. It is created by `save`. */
  static create(db: Database, key: Buffer, head: Head): Series {
    return new Series(db, key, db.blob(key), head);
  }

  save(): void {
    this.blob.setHead(seriesType.kind, this.head.encode(), 0);
    this.blob.endRepeatable();
  }

  /** Must be called after a series has got labels or links, or has arrived under this name. */
  announce(): void {
    if (this.head.hasLabels) this.db.mark("labels", this.key);
    if (this.head.hasLinks) this.db.mark("links", this.key);
  }

  /** Reads show only the samples from this time on. */
  get cutoff(): Time {
    const { retention, newest } = this.head;
    return retention === 0 || newest === null ? 0 : later(minus(newest.time, retention), 0);
  }

  get rowCount(): number {
    return this.blob.rows.length;
  }

  /** Visits `count` rows of the tree. A row is valid only during its visit. */
  visitRows(from: number, count: number, visitor: (row: Buffer) => unknown): void {
    this.blob.rows.visit(from, count, (_keys, _from, _to, rows, start, end) =>
      visitor(rows.subarray(start, end)),
    );
  }

  /** True if a sample at this time belongs in the head. */
  private isInHead(time: Time): boolean {
    const { newestRow } = this.head;
    return newestRow.length === 0 || time >= sampleAt(newestRow, 0).time || this.rowCount === 0;
  }

  /** The number of rows in the tree that begin at or before a time. */
  private rowsThrough(time: Time): number {
    if (time < 0) return 0;
    return this.isInHead(time)
      ? this.rowCount
      : this.blob.rows.countBelow(section, keyOf(time), true);
  }

  /** The position of the first row that may have samples at or after a time. */
  private rowFor(time: Time): number {
    return this.isInHead(time) ? this.rowCount : Math.max(0, this.rowsThrough(time) - 1);
  }

  /** The number of rows in the tree that may have samples in [from, to]. */
  rowsBetween(from: Time, to: Time): number {
    return Math.max(0, this.rowsThrough(to) - this.rowFor(from));
  }

  /** Visits the stored samples in [from, to], oldest first. They may lie beyond the retention. */
  walk(from: Time, to: Time, visitor: SampleVisitor): void {
    const last = this.clamped(to);
    let isDone = false;
    const visit = rowVisitor((view, start, end) => {
      for (let at = start; at < end && !isDone; at += sampleBytes) {
        const time = timeAt(view, at);
        if (time < from) continue;
        isDone = time > last || visitor(time, view.getFloat64(at + valueOffset, true)) === false;
      }
      return !isDone;
    });
    this.blob.rows.visit(this.rowFor(from), this.rowCount, visit);
    this.visitHead(visit);
  }

  /** Like `walk`, but newest first. */
  walkBack(from: Time, to: Time, visitor: SampleVisitor): void {
    const last = this.clamped(to);
    let isDone = false;
    const visit = rowVisitor((view, start, end) => {
      for (let at = end - sampleBytes; at >= start && !isDone; at -= sampleBytes) {
        const time = timeAt(view, at);
        if (time > last) continue;
        isDone = time < from || visitor(time, view.getFloat64(at + valueOffset, true)) === false;
      }
      return !isDone;
    });
    this.visitHead(visit);
    if (!isDone) this.blob.rows.visitBackwards(this.rowsThrough(to) - 1, this.rowCount, visit);
  }

  /** An open end is a bigint, and comparing samples with one would double the time of a walk. */
  private clamped(to: Time): Time {
    return typeof to === "bigint" ? earlier(to, this.head.newest?.time ?? 0) : to;
  }

  private visitHead(visit: FieldVisitor): void {
    const { newestRow } = this.head;
    visit(newestRow, 0, 0, newestRow, 0, newestRow.length);
  }

  /** The oldest sample in [from, to]. @param skipsNaN - True to find only a number. */
  first(from: Time, to: Time, skipsNaN = false): Sample | null {
    return this.seek("walk", from, to, skipsNaN);
  }

  /** The newest sample in [from, to]. */
  last(from: Time, to: Time, skipsNaN = false): Sample | null {
    return this.seek("walkBack", from, to, skipsNaN);
  }

  private seek(walk: "walk" | "walkBack", from: Time, to: Time, skipsNaN: boolean): Sample | null {
    let found: Sample | null = null;
    this[walk](from, to, (time, value) => {
      if (!skipsNaN || !Number.isNaN(value)) found = { time, value };
      return found === null;
    });
    return found;
  }

  /** Adds the cost of `save`. */
  addHeadCost(cost: Cost): void {
    const headBytes = this.head.descriptionBytes + rowBytesMax;
    cost.units += 8 * price.change + headBytes * seriesPrice.headByte;
    cost.bytes += keyOverheadBytes + this.key.length + headBytes;
  }

  /** Adds the cost of `put` and `save`. */
  addPutCost(cost: Cost, time: Time): void {
    this.addHeadCost(cost);
    if (this.head.newestRow.length < rowBytesMax && this.isInHead(time)) return;
    cost.units += (trimmedRowsMax + 8) * seriesPrice.row;
    cost.bytes += 2 * bytePrice.scattered + trimmedRowsMax * bytePrice.deletedMax;
  }

  /** Inserts a sample, or replaces the one with the same time. */
  put(time: Time, value: number): void {
    const { head } = this;
    this.declarePut(time, value);
    if (!this.isInHead(time)) {
      this.putInTree(time, value);
      return;
    }
    const row = withSample(head.newestRow, time, value);
    head.count += countOf(row) - countOf(head.newestRow);
    head.newestRow = row;
    if (row.length <= rowBytesMax) return;
    head.newestRow = row.subarray(rowBytesMax);
    this.setRow(row.subarray(0, rowBytesMax));
    this.trim();
  }

  /** Lets a Redis replica repeat `put`, unless IGNORE would drop the sample there. */
  private declarePut(time: Time, value: number): void {
    const { head, blob } = this;
    if (head.ignores(time, value) && !isSameSample(head.newest as Sample, time, value)) return;
    putTime(repeatedView, 0, time);
    putValue(repeatedView, valueOffset, value);
    blob.beginRepeatable("TS.ADD", repeatedBytes, 0, sampleBytes);
  }

  private putInTree(time: Time, value: number): void {
    const position = this.rowFor(time);
    const old = this.rowAt(position);
    const row = withSample(old, time, value);
    const at = offsetOf(old, time);
    this.head.count += countOf(row) - countOf(old);
    if (at === 0 && row.length > old.length) this.blob.rows.deleteRange(position, 1);
    // Samples that fill a gap in ascending or descending order thus leave full rows behind.
    const half = at === 0 ? sampleBytes : at === old.length ? at : rowBytesMax / 2;
    const split = row.length > rowBytesMax ? half : row.length;
    this.setRow(row.subarray(0, split));
    this.setRow(row.subarray(split));
  }

  /** A copy. */
  private rowAt(position: number): Buffer {
    let copy = Buffer.alloc(0);
    this.visitRows(position, 1, (row) => {
      copy = Buffer.from(row);
    });
    return copy;
  }

  /** Does nothing for an empty row. */
  private setRow(row: Buffer): void {
    if (row.length === 0) return;
    // Only an existing key can get a tree.
    if (this.blob.kind === 0) this.save();
    this.blob.rows.set(section, keyOf(sampleAt(row, 0).time), row);
  }

  /** Adds packed samples that are later than all others, without deleting old ones. */
  append(samples: Buffer): void {
    const { head } = this;
    const free = rowBytesMax - head.newestRow.length;
    head.count += countOf(samples);
    head.newestRow = Buffer.concat([head.newestRow, samples.subarray(0, free)]);
    for (let at = free; at < samples.length; at += rowBytesMax) {
      this.setRow(head.newestRow);
      head.newestRow = samples.subarray(at, at + rowBytesMax);
    }
  }

  /**
   * Deletes some rows beyond the retention. A late sample makes a rule recompute its bucket, so the
   * samples of that bucket stay, and so does the one before it, which `twa` needs.
   */
  private trim(): void {
    const { cutoff } = this;
    if (cutoff === 0) return;
    let kept = cutoff;
    for (const { grid } of this.head.rules) kept = earlier(kept, bucketStart(grid, cutoff));
    this.deleteRows(0, Math.min(this.rowsThrough(minus(kept, 1)) - 1, trimmedRowsMax));
  }

  private deleteRows(from: number, count: number): void {
    if (count <= 0) return;
    this.visitRows(from, count, (row) => {
      this.head.count -= countOf(row);
    });
    this.blob.rows.deleteRange(from, count);
  }

  /** Adds the cost of `delete` and `save`. */
  addDeletionCost(cost: Cost, from: Time, to: Time): void {
    const rows = this.rowsBetween(from, to);
    this.addPutCost(cost, -1);
    cost.units += rows * (seriesPrice.row + commandPrice.removedInRange);
    cost.bytes += rows * rowBytesMax * 2 * bytePrice.deletedShare;
  }

  /** Deletes the stored samples in [from, to]. @returns their number. */
  delete(from: Time, to: Time): number {
    if (this.first(from, to) === null) return 0;
    putTime(repeatedView, 0, later(from, 0));
    putTime(repeatedView, valueOffset, earlier(to, timeMax));
    this.blob.beginRepeatable("TS.DEL", repeatedBytes, 0, sampleBytes);
    const { head } = this;
    const { count } = head;
    const before = (row: Buffer): Buffer => row.subarray(0, offsetOf(row, from));
    const after = (row: Buffer): Buffer => row.subarray(offsetOf(row, plus(to, 1)));
    const first = this.rowFor(from);
    const rows = this.rowsBetween(from, to);
    if (rows > 0) {
      const kept = [before(this.rowAt(first)), after(this.rowAt(first + rows - 1))];
      this.deleteRows(first, rows);
      for (const row of rows === 1 ? [Buffer.concat(kept)] : kept) {
        this.setRow(row);
        head.count += countOf(row);
      }
    }
    const rest = Buffer.concat([before(head.newestRow), after(head.newestRow)]);
    head.count -= countOf(head.newestRow) - countOf(rest);
    head.newestRow = rest;
    const last = this.rowCount - 1;
    if (rest.length === 0 && last >= 0) {
      head.newestRow = this.rowAt(last);
      this.blob.rows.deleteRange(last, 1);
    }
    return count - head.count;
  }
}

/** Gives `visit` the samples view[start, end) of each row. Most rows share their buffer. */
function rowVisitor(visit: (view: DataView, start: number, end: number) => boolean): FieldVisitor {
  let buffer: Buffer = keyBytes;
  let view = keyView;
  return (_keys, _from, _to, rows, start, end) => {
    if (rows !== buffer) view = viewOf(rows);
    buffer = rows;
    return visit(view, start, end);
  };
}
