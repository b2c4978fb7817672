/**
 * The commands that the addon has found in received bytes. They are numbered from 0, and are valid
 * until the next scan.
 * @module
 */
import { Args } from "../../commands/args.ts";
import { route, row } from "./memory.ts";

export class ScannedCommands {
  input: Buffer = Buffer.alloc(0);
  /** Offset of the first command. */
  start = 0;
  private readonly rows: Int32Array;
  private readonly args = new Args();

  constructor(rows: Int32Array) {
    this.rows = rows;
    this.args.first = 1;
  }

  /** Position of the command in `fastCommands`. */
  kindOf(n: number): number {
    return this.rows[n * row.words + row.kind];
  }

  /** False for a write. */
  isRead(n: number): boolean {
    return this.rows[n * row.words + row.route] === route.read;
  }

  /**
   * True for a read, and for a write that is first attempted as a read because it often changes
   * nothing.
   */
  mayBeRead(n: number): boolean {
    return this.rows[n * row.words + row.route] !== route.write;
  }

  /**
   * Returns the offset of a command in `input`. Passing the command count returns the end of the
   * last command.
   */
  offsetOf(n: number): number {
    return n === 0 ? this.start : this.rows[(n - 1) * row.words + row.end];
  }

  /** The arguments after the name, valid until the next call. */
  argumentsOf(n: number): Args {
    const { rows, args } = this;
    const count = rows[n * row.words + row.count];
    const bounds = n * row.words + row.bounds;
    for (let word = 0; word < count; word++) {
      args.starts[word] = rows[bounds + 2 * word];
      args.ends[word] = rows[bounds + 2 * word + 1];
    }
    args.buffer = this.input;
    args.count = count - 1;
    return args;
  }
}
