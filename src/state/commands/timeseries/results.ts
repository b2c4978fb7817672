/**
 * The result of a range: rows of one time and one or more values. They are packed, because a reply
 * must know their number first, and a range can have millions.
 * @module
 */
import { formatDouble } from "../../../resp/numbers.ts";
import type { Reply } from "../../../resp/reply.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { type Sample, viewOf } from "./samples.ts";
import { seriesPrice } from "./series.ts";
import { putTime, type Time, timeAt } from "./time.ts";

const numberBytes = 8;
const initialBytes = 256;

/** Writes a value as the module of Redis does. In RESP2, 0.25 is the simple string `2.5E-1`. */
function replyValue(reply: Reply, value: number): void {
  const size = Math.abs(value);
  if (reply.resp3) reply.decimal(formatDouble(value));
  else if (Object.is(value, -0)) reply.simple("-0");
  else if ((size > 0 && size < 1) || size >= 1e21)
    reply.simple(value.toExponential().replace(/e\+?/, "E"));
  else reply.simple(String(value));
}

/** The reply to TS.GET. */
export function replySample(reply: Reply, sample: Sample | null): void {
  reply.array(sample === null ? 0 : 2);
  if (sample === null) return;
  reply.integer(sample.time);
  replyValue(reply, sample.value);
}

export class Results {
  /** The number of values in a row. */
  readonly width: number;
  private readonly budget: Budget;
  private buffer: Buffer;
  private view: DataView;
  private end: number;

  /** @param bytes - The `bytes` of other results with the same width. */
  constructor(budget: Budget, width: number, bytes: Buffer = Buffer.alloc(0)) {
    this.budget = budget;
    this.width = width;
    this.buffer = bytes;
    this.view = viewOf(bytes);
    this.end = bytes.length;
  }

  private get rowBytes(): number {
    return (1 + this.width) * numberBytes;
  }

  get length(): number {
    return this.end / this.rowBytes;
  }

  get bytes(): Buffer {
    return this.buffer.subarray(0, this.end);
  }

  /** Makes room for this many rows. @throws OverBudget */
  reserve(rows: number): void {
    const bytes = rows * this.rowBytes;
    if (bytes <= this.buffer.length) return;
    this.budget.hold(bytes - this.buffer.length);
    this.budget.need(rows * seriesPrice.repliedNumber, 0);
    const grown = Buffer.allocUnsafe(bytes);
    grown.set(this.bytes);
    this.buffer = grown;
    this.view = viewOf(grown);
  }

  /** Begins a row. `width` calls of `addValue` must follow. @throws OverBudget */
  addTime(time: Time): void {
    if (this.end === this.buffer.length)
      this.reserve(Math.ceil(Math.max(initialBytes, 1.5 * this.end) / this.rowBytes));
    this.budget.pay(this.width * seriesPrice.repliedNumber);
    putTime(this.view, this.end, time);
    this.end += numberBytes;
  }

  addValue(value: number): void {
    this.view.setFloat64(this.end, value, true);
    this.end += numberBytes;
  }

  timeAt(row: number): Time {
    return timeAt(this.view, row * this.rowBytes);
  }

  valueAt(row: number, column = 0): number {
    return this.view.getFloat64(row * this.rowBytes + (1 + column) * numberBytes, true);
  }

  /** Writes the first `count` rows, or if `isReverse`, the last ones, beginning with the newest. */
  reply(reply: Reply, { count, isReverse }: { count: number; isReverse: boolean }): void {
    const { length, width } = this;
    const rows = Math.min(count, length);
    reply.array(rows);
    for (let n = 0; n < rows; n++) {
      const row = isReverse ? length - 1 - n : n;
      reply.array(1 + width);
      reply.integer(this.timeAt(row));
      for (let column = 0; column < width; column++) replyValue(reply, this.valueAt(row, column));
    }
  }
}
