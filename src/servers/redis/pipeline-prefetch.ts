/**
 * Finds GETs in received data before they run, and announces them to the engine together. Their
 * lookups can then overlap memory stalls and file reads. Hazard: a hint must never act as a
 * command. This class only reads bytes. A GET that it overlooks or misreads runs as usual.
 * @module
 */
import { type Engine, pipelinePrefetchMax } from "../../replica/api/engine-api.ts";

/**
 * The prefix of a GET request, up to the key's type byte: `*2`, a case-insensitive three-byte name,
 * and `$`.
 */
const get = Buffer.from("*2\r\n$3\r\nget\r\n$");
const nameAt = 8;
const nameEnd = 11;
/** Keys whose length has more than two digits are skipped. */
const digitsMax = 2;
const zero = 48;
const CR = 13;
const LF = 10;
const lowerCase = 0x20;

export class PipelinePrefetch {
  private readonly server: { readonly engine: Engine };
  private readonly starts = new Int32Array(pipelinePrefetchMax);
  private readonly ends = new Int32Array(pipelinePrefetchMax);
  private readonly databases = new Int32Array(pipelinePrefetchMax);
  private buffer: Buffer | null = null;
  private count = 0;

  constructor(server: { readonly engine: Engine }) {
    this.server = server;
  }

  get full(): boolean {
    return this.count === pipelinePrefetchMax;
  }

  /**
   * Collects as many GETs as fit from the start of `buffer[from, to)`. The buffer must not change
   * before `announce`.
   * @returns the position after them.
   */
  look(buffer: Buffer, from: number, to: number, database: number): number {
    if (this.buffer !== buffer) this.announce();
    this.buffer = buffer;
    let at = from;
    while (this.count < pipelinePrefetchMax) {
      const next = this.take(buffer, at, to, database);
      if (next < 0) break;
      at = next;
    }
    return at;
  }

  /** The position after the GET at `at`, or -1 if there is no complete GET. */
  private take(buffer: Buffer, at: number, to: number, database: number): number {
    if (at + get.length + 3 > to) return -1;
    for (let n = 0; n < get.length; n++) {
      const byte = buffer[at + n];
      if ((n >= nameAt && n < nameEnd ? byte | lowerCase : byte) !== get[n]) return -1;
    }
    let start = at + get.length;
    let length = 0;
    for (let digits = 0; ; digits++, start++) {
      const digit = buffer[start] - zero;
      if (digit < 0 || digit > 9) break;
      if (digits === digitsMax) return -1;
      length = length * 10 + digit;
    }
    if (buffer[start] !== CR || buffer[start + 1] !== LF) return -1;
    start += 2;
    const end = start + length;
    if (end + 2 > to) return -1;
    const n = this.count++;
    this.starts[n] = start;
    this.ends[n] = end;
    this.databases[n] = database;
    return end + 2;
  }

  /** Announces the collected GETs to the engine. There is no benefit for a single GET. */
  announce(): void {
    const { buffer, count } = this;
    this.count = 0;
    this.buffer = null;
    if (count < 2 || buffer === null) return;
    this.server.engine.prefetch(buffer, this.starts, this.ends, this.databases, count);
  }
}
