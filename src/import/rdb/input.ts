/**
 * Reads RDB data that arrives in chunks. A parse function runs synchronously on the available
 * bytes. If it runs out, it is restarted when more bytes have arrived. Hazard: a corrupted length
 * could specify any number of bytes, so lengths are limited.
 * @module
 */
import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import { stringBytesMax } from "../../state/commands/limits.ts";
import { Crc64 } from "../../state/commands/rdb/crc64.ts";
import { RdbReader } from "../../state/commands/rdb/strings.ts";

/** Returns the next bytes, or null at the end. */
export type ReadPart = () => Promise<Buffer | null>;

/** Thrown by `PartReader` when it runs out of bytes. */
class OutOfBytes extends Error {
  /** Number of missing bytes. */
  readonly bytes: number;

  constructor(bytes: number) {
    super("more bytes are needed");
    this.bytes = bytes;
  }
}

export function corrupted(detail: string): StrongroomError {
  return new StrongroomError("IMPORT_DATA_DAMAGED", detail);
}

/** An RdbReader that throws `OutOfBytes` at the end of the received bytes. */
export class PartReader extends RdbReader {
  constructor() {
    super(Buffer.alloc(0), 0, Number.POSITIVE_INFINITY);
  }

  get left(): number {
    return this.bytes.length - this.at;
  }

  override take(count: number): Buffer | null {
    if (!(count >= 0 && count <= stringBytesMax)) throw corrupted("a length is invalid");
    if (count > this.left) throw new OutOfBytes(count - this.left);
    return super.take(count);
  }

  override string(): Buffer | null {
    if (this.left === 0) throw new OutOfBytes(1);
    return super.string();
  }

  override skipString(): boolean {
    if (this.left === 0) throw new OutOfBytes(1);
    return super.skipString();
  }

  override byte(): number {
    return (this.take(1) as Buffer)[0];
  }

  /** The bytes from `start` to the current position. */
  since(start: number): Buffer {
    return this.bytes.subarray(start, this.at);
  }

  /** Discards the bytes that were read, and appends new ones to the remainder. */
  refill(parts: readonly Buffer[]): void {
    this.bytes = Buffer.concat([this.bytes.subarray(this.at), ...parts]);
    this.at = 0;
  }
}

/** @throws IMPORT_DATA_DAMAGED */
export function stringOf(reader: PartReader): Buffer {
  const text = reader.string();
  if (text === null) throw corrupted("a string is invalid");
  return text;
}

export class RdbInput {
  private readonly reader = new PartReader();
  private readonly part: ReadPart;
  /** The offset of the reader's first byte in the data. */
  private base: number;
  private readonly crc = new Crc64();
  /** The position in the reader up to which `crc` has been computed. */
  private summedTo = 0;

  /** @param base - Position of the first byte that `part` returns. */
  constructor(part: ReadPart, base = 0) {
    this.part = part;
    this.base = base;
  }

  /** The number of bytes read since the start of the data. */
  get position(): number {
    return this.base + this.reader.at;
  }

  /** CRC-64 of the bytes that were read. */
  checksum(): bigint {
    const { reader } = this;
    assert(this.summedTo <= reader.at, "the reader has moved back into checksummed bytes");
    this.crc.add(reader.since(this.summedTo));
    this.summedTo = reader.at;
    return this.crc.value;
  }

  /** Runs `parse`, possibly several times. @throws IMPORT_DATA_DAMAGED if the data ends first. */
  async read<Result>(parse: (reader: PartReader) => Result): Promise<Result> {
    for (;;) {
      const found = this.attempt(parse);
      if (!(found instanceof OutOfBytes)) return found as Awaited<Result>;
      await this.fill(found.bytes);
    }
  }

  /**
   * The bytes that `pass` skips, and their uncompressed size. Returns null and leaves the position
   * unchanged if that size is below `bytesMin` or above `bytesMax`.
   */
  readWhole(bytesMin: number, bytesMax: number, pass: (reader: PartReader) => void) {
    return this.read((reader): { bytes: Buffer; size: number } | null => {
      const start = reader.at;
      const wasLong = reader.left > bytesMax;
      try {
        reader.unpacked = 0;
        pass(reader);
        const size = reader.at - start + reader.unpacked;
        if (size >= bytesMin && size <= bytesMax) return { bytes: reader.since(start), size };
      } catch (error) {
        if (!(error instanceof OutOfBytes && wasLong)) throw error;
      }
      reader.at = start;
      return null;
    });
  }

  /** Runs `parse` at least once, and again as long as bytes are available and the limits allow. */
  async readMany<Result>(
    countMax: number,
    bytesMax: number,
    parse: (reader: PartReader) => Result,
  ): Promise<Result[]> {
    const results: Result[] = countMax === 0 ? [] : [(await this.read(parse)) as Result];
    const end = this.position + bytesMax;
    while (results.length < countMax && this.position < end) {
      const found = this.attempt(parse);
      if (found instanceof OutOfBytes) break;
      results.push(found);
    }
    return results;
  }

  /** The bytes that have been received but not read. */
  rest(): Buffer {
    const { reader } = this;
    return reader.take(reader.left) as Buffer;
  }

  private attempt<Result>(parse: (reader: PartReader) => Result): Result | OutOfBytes {
    const { reader } = this;
    const start = reader.at;
    try {
      return parse(reader);
    } catch (error) {
      if (!(error instanceof OutOfBytes)) throw error;
      reader.at = start;
      return error;
    }
  }

  private async fill(bytes: number): Promise<void> {
    const { reader } = this;
    assert(bytes > 0, "a parser would be retried without new bytes");
    this.checksum();
    const parts: Buffer[] = [];
    for (let left = bytes; left > 0;) {
      const next = await this.part();
      if (next === null) throw corrupted("it is truncated");
      parts.push(next);
      left -= next.length;
    }
    this.base += reader.at;
    this.summedTo = 0;
    reader.refill(parts);
  }
}
