/**
 * Reads past the rest of a command that is too large for the node's memory, without keeping it.
 * Hazard: if the connection were closed instead, a client that is still sending would see only a
 * reset, and never the error.
 * @module
 */

const LF = 10;
/** A longer line cannot hold the length of an argument. */
const lineLengthMax = 12;

/** The size of a command, as far as it has been read. */
export interface CommandSize {
  /** The number of arguments, including the name. */
  count: number;
  bytes: number;
  /** The length of the longest argument. */
  valueBytes: number;
}

export class CommandSkipper {
  readonly size: CommandSize;
  /** The arguments whose length has not been read yet. */
  private left: number;
  /** The bytes that are left of the current argument, with its line break. */
  private bodyBytes = 0;
  /** The characters that have been read of the line with the next length. */
  private line = "";

  /** @param bulk - The length that was read last, or -1 if the next line has one. */
  constructor(size: CommandSize, left: number, bulk: number) {
    this.size = size;
    this.left = left;
    if (bulk >= 0) this.beginArgument(bulk);
  }

  get isDone(): boolean {
    return this.left === 0 && this.bodyBytes === 0;
  }

  /** @returns the position after the command or `end`, or -1 if the input is malformed. */
  skip(chunk: Buffer, start: number, end: number): number {
    let at = start;
    while (at < end && !this.isDone) {
      const bytes = Math.min(this.bodyBytes, end - at);
      this.bodyBytes -= bytes;
      at += bytes;
      if (bytes === 0 && !this.readLength(chunk[at++])) return -1;
    }
    this.size.bytes += at - start;
    return at;
  }

  private readLength(byte: number): boolean {
    if (byte !== LF) {
      this.line += String.fromCharCode(byte);
      return this.line.length <= lineLengthMax;
    }
    const digits = /^\$(\d+)\r$/.exec(this.line)?.[1];
    this.line = "";
    if (digits !== undefined) this.beginArgument(Number(digits));
    return digits !== undefined;
  }

  private beginArgument(length: number): void {
    this.left--;
    this.bodyBytes = length + 2;
    this.size.valueBytes = Math.max(this.size.valueBytes, length);
  }
}
