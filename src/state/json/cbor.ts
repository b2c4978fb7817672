/**
 * Converts CBOR (RFC 8949) to JSON text. Redis 8.8 saves documents in this form, with typed arrays
 * (RFC 8746) for arrays of numbers. It writes only definite lengths. Hazard: the data may come from
 * a client, so every length is checked before use.
 * @module
 */
import { type Budget, jsonPrice, price } from "../keyspace/budget.ts";
import { CommandError } from "../keyspace/errors.ts";
import { TextBuilder } from "./builder.ts";
import { type FloatFormat, floatFormats, floatText, twoToThe } from "./floats.ts";
import { depthMax, tooDeep } from "./limits.ts";
import { closeArray, closeObject, colon, comma, openArray, openObject, quote } from "./text.ts";
import { escapes } from "./values.ts";

/** The major types (RFC 8949, section 3.1). */
const major = { unsigned: 0, negative: 1, bytes: 2, text: 3, array: 4, map: 5, tag: 6, simple: 7 };
const simpleValues: Readonly<Record<number, string>> = { 20: "false", 21: "true", 22: "null" };

interface ElementType {
  readonly bytes: number;
  read(data: Buffer, at: number): number | bigint;
  /** Absent for integers. */
  readonly format?: FloatFormat;
}

/** A number of IEEE 754's binary16 format, or NaN if it is not finite. */
function halfOf(bits: number): number {
  const exponent = (bits >> 10) & 31;
  const fraction = bits & 1023;
  if (exponent === 31) return Number.NaN;
  const size = (exponent === 0 ? 2 * fraction : 1024 + fraction) * twoToThe(exponent - 25);
  return bits >> 15 === 1 ? -size : size;
}

const single = Buffer.alloc(4);

/** A bfloat16 is the upper half of a 32-bit float. */
function brainFloatOf(bits: number): number {
  single.writeUInt16BE(bits);
  return single.readFloatBE();
}

const { fp16, bf16, fp32, fp64 } = floatFormats;

/** By tag. All are little-endian, and the last tag is private to Redis. */
const elementTypes: Readonly<Record<number, ElementType>> = {
  64: { bytes: 1, read: (data, at) => data.readUInt8(at) },
  69: { bytes: 2, read: (data, at) => data.readUInt16LE(at) },
  70: { bytes: 4, read: (data, at) => data.readUInt32LE(at) },
  71: { bytes: 8, read: (data, at) => data.readBigUInt64LE(at) },
  72: { bytes: 1, read: (data, at) => data.readInt8(at) },
  77: { bytes: 2, read: (data, at) => data.readInt16LE(at) },
  78: { bytes: 4, read: (data, at) => data.readInt32LE(at) },
  79: { bytes: 8, read: (data, at) => data.readBigInt64LE(at) },
  84: { bytes: 2, read: (data, at) => halfOf(data.readUInt16LE(at)), format: fp16 },
  85: { bytes: 4, read: (data, at) => data.readFloatLE(at), format: fp32 },
  86: { bytes: 8, read: (data, at) => data.readDoubleLE(at), format: fp64 },
  65536: { bytes: 2, read: (data, at) => brainFloatOf(data.readUInt16LE(at)), format: bf16 },
};

function invalid(): never {
  throw new CommandError("ERR invalid CBOR");
}

/**
 * The result may repeat names or have invalid UTF-8, so it still needs `canonicalText`.
 * @throws CommandError if the data is invalid or too large; OverBudget.
 */
export function jsonOfCbor(data: Buffer, budget: Budget): Buffer {
  return new Converter(data, budget).document();
}

class Converter {
  private readonly data: Buffer;
  private readonly out: TextBuilder;
  private at = 0;

  constructor(data: Buffer, budget: Budget) {
    this.data = data;
    this.out = new TextBuilder(budget, 2 * data.length);
  }

  document(): Buffer {
    this.item(0);
    return this.at === this.data.length ? this.out.finish() : invalid();
  }

  /** Consumes bytes. @returns the offset of the first. */
  private take(count: number): number {
    if (count > this.data.length - this.at) invalid();
    this.at += count;
    return this.at - count;
  }

  /** The number that follows an item's first byte, or is part of it. */
  private argument(first: number): number | bigint {
    const form = first & 31;
    if (form < 24) return form;
    if (form > 27) invalid();
    if (form === 27) return this.data.readBigUInt64BE(this.take(8));
    const bytes = 1 << (form - 24);
    return this.data.readUIntBE(this.take(bytes), bytes);
  }

  /** Reads the head of an item that must have this major type. @returns its length. */
  private lengthOf(type: number): number {
    const first = this.data[this.take(1)];
    return first >> 5 === type ? Number(this.argument(first)) : invalid();
  }

  private item(depth: number): void {
    const { out } = this;
    out.budget.pay(jsonPrice.conversion);
    const first = this.data[this.take(1)];
    const type = first >> 5;
    if (type === major.simple) {
      out.ascii(simpleValues[first & 31] ?? floatText(this.float(first), fp64, out.budget));
      return;
    }
    const argument = this.argument(first);
    if (type === major.unsigned) out.ascii(String(argument));
    else if (type === major.negative) out.ascii(String(-1n - BigInt(argument)));
    else if (type === major.text) this.string(Number(argument));
    else if (type === major.tag) this.typedArray(elementTypes[Number(argument)] ?? invalid());
    else if (type === major.bytes) invalid();
    else if (depth === depthMax) throw tooDeep();
    else this.children(Number(argument), type === major.map, depth + 1);
  }

  private float(first: number): number {
    const { data } = this;
    const form = first & 31;
    if (form === 25) return halfOf(data.readUInt16BE(this.take(2)));
    if (form === 26) return data.readFloatBE(this.take(4));
    return form === 27 ? data.readDoubleBE(this.take(8)) : invalid();
  }

  private string(length: number): void {
    const { data, out } = this;
    let copied = this.take(length);
    out.budget.pay(length * price.examinedByte);
    out.byte(quote);
    for (let at = copied; at < this.at; at++) {
      const escaped = escapes[data[at]];
      if (escaped === undefined) continue;
      out.add(data, copied, at);
      out.add(escaped);
      copied = at + 1;
    }
    out.add(data, copied, this.at);
    out.byte(quote);
  }

  private children(count: number, isMap: boolean, depth: number): void {
    const { out } = this;
    out.byte(isMap ? openObject : openArray);
    for (let n = 0; n < count; n++) {
      if (n > 0) out.byte(comma);
      if (isMap) {
        this.string(this.lengthOf(major.text));
        out.byte(colon);
      }
      this.item(depth);
    }
    out.byte(isMap ? closeObject : closeArray);
  }

  private typedArray({ bytes, read, format }: ElementType): void {
    const { data, out } = this;
    const length = this.lengthOf(major.bytes);
    const start = this.take(length);
    if (length % bytes !== 0) invalid();
    out.byte(openArray);
    for (let at = start; at < this.at; at += bytes) {
      out.budget.pay(price.visit);
      if (at > start) out.byte(comma);
      const value = read(data, at);
      out.ascii(format ? floatText(Number(value), format, out.budget) : String(value));
    }
    out.byte(closeArray);
  }
}
