// A value in a part. Integers and doubles are big-endian. See docs/formats/search.md.
//
//   tag  content
//     0  none                     null
//     1  f64                      a number
//     2  u32 length, bytes        text with one character per byte
//     3  u32 length, bytes        a Buffer
//     4  u32 count, values        a list
/**
 * Encodes a part, which is one group's contribution to the reply of a search command. JSON would
 * lose infinite distances, and could not be produced or parsed within a query's time limit.
 * @module
 */
import { ByteReader } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { type Budget, price } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";

type PartValue = null | number | string | Buffer | readonly PartValue[];

const tag = { null: 0, number: 1, text: 2, bytes: 3, list: 4 } as const;
/** The cost of encoding or decoding a value, excluding its bytes. */
const valueUnits = 8;
const stringUnits = 20;

export class PartTooLarge extends CommandError {
  constructor() {
    super(`ERR ${new StrongroomError("SEARCH_RESULT_TOO_LARGE").explain()}`);
  }
}

export class PartWriter {
  private readonly budget: Budget;
  private readonly bytesMax: number;
  private buffer = Buffer.allocUnsafe(1024);
  private length = 0;

  constructor(budget: Budget, bytesMax = Infinity) {
    this.budget = budget;
    this.bytesMax = bytesMax;
  }

  get bytes(): Buffer {
    return this.buffer.subarray(0, this.length);
  }

  /** @throws PartTooLarge, OverBudget */
  write(value: PartValue): void {
    if (value === null) this.begin(tag.null, 0);
    else if (typeof value === "number") {
      const at = this.begin(tag.number, 8);
      this.buffer.writeDoubleBE(value, at);
    } else if (typeof value === "string" || Buffer.isBuffer(value)) this.writeString(value);
    else {
      const at = this.begin(tag.list, 4);
      this.buffer.writeUInt32BE(value.length, at);
      for (const element of value) this.write(element);
    }
  }

  private writeString(value: string | Buffer): void {
    const isText = typeof value === "string";
    const at = this.begin(isText ? tag.text : tag.bytes, 4 + value.length);
    this.budget.pay(stringUnits);
    this.buffer.writeUInt32BE(value.length, at);
    if (isText) this.buffer.write(value, at + 4, "latin1");
    else value.copy(this.buffer, at + 4);
  }

  /** Writes a tag, and reserves space. It may replace `buffer`. @returns the space's offset. */
  private begin(kind: number, size: number): number {
    const at = this.length + 1;
    if (at + size > this.bytesMax) throw new PartTooLarge();
    this.budget.pay(valueUnits + size * price.examinedByte);
    if (at + size > this.buffer.length) {
      const capacity = Math.min(Math.max(at + size, 2 * this.buffer.length), this.bytesMax);
      this.buffer = Buffer.concat([this.bytes], capacity);
    }
    this.buffer[at - 1] = kind;
    this.length = at + size;
    return at;
  }
}

/** Reads the values of a part in order. Its Buffers share their memory with the part. */
export class PartReader {
  private readonly reader: ByteReader;
  private readonly budget: Budget;

  constructor(part: Buffer, budget: Budget) {
    this.reader = new ByteReader(part);
    this.budget = budget;
  }

  /** The offset of the next value. */
  get at(): number {
    return this.reader.at;
  }

  get hasMore(): boolean {
    return this.reader.left > 0;
  }

  /** The caller knows the type from the command. @throws OverBudget, FORMAT_TRUNCATED */
  read<Expected extends PartValue>(): Expected {
    return this.next(true) as Expected;
  }

  skip(): void {
    this.next(false);
  }

  private next(isNeeded: boolean): PartValue {
    const { reader, budget } = this;
    const kind = reader.u8();
    budget.pay(valueUnits);
    if (kind === tag.null) return null;
    if (kind === tag.number) return reader.f64();
    const length = reader.u32();
    if (kind === tag.list) {
      const list: PartValue[] = [];
      for (let n = 0; n < length; n++) list.push(this.next(isNeeded));
      return list;
    }
    const bytes = reader.bytes(length);
    if (!isNeeded) return null;
    budget.pay(stringUnits + length * price.examinedByte);
    return kind === tag.bytes ? bytes : bytes.toString("latin1");
  }
}
