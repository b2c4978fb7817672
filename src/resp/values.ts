/**
 * Converts replies into JavaScript values, for the embedded library and for tests. Status lines
 * become strings, bulk strings Buffers, integers numbers (bigint if not safe), RESP3 maps and sets
 * Map and Set, errors ReplyError.
 * @module
 */
import { assert } from "../base/assert.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Reply } from "./reply.ts";

/** An error reply. `code` is its first word ("ERR", "WRONGTYPE"). */
export class ReplyError extends Error {
  override readonly name = "ReplyError";
  readonly code: string;

  constructor(text: string) {
    super(text);
    this.code = text.split(" ", 1)[0];
  }
}

export type Value =
  | string
  | number
  | bigint
  | boolean
  | Buffer
  | null
  | ReplyError
  | Value[]
  | Map<Value, Value>
  | Set<Value>;

/** An "attribute" is parsed and dropped. */
type Kind = "array" | "map" | "set" | "attribute";

interface Open {
  readonly kind: Kind;
  readonly items: Value[];
  readonly count: number;
}

function close(open: Open): Value {
  if (open.kind === "array") return open.items;
  if (open.kind === "set") return new Set(open.items);
  const map = new Map<Value, Value>();
  for (let i = 0; i < open.items.length; i += 2) map.set(keyOf(open.items[i]), open.items[i + 1]);
  return map;
}

/** Map keys are compared by identity, so byte strings are converted to latin1 text. */
function keyOf(value: Value): Value {
  return Buffer.isBuffer(value) ? value.toString("latin1") : value;
}

/** The memory overhead of a Buffer, beyond its bytes. */
const bufferBytes = 96;

export class ValueReply implements Reply {
  resp3: boolean;
  private readonly stack: Open[] = [];
  private readonly done: Value[] = [];
  /** Memory used by the bulk strings of the incomplete reply, now and before the current read. */
  private bytes = 0;
  private bytesBefore = 0;
  private bytesMax: number | null = null;

  constructor(resp3 = true) {
    this.resp3 = resp3;
  }

  /** Number of complete replies that have not been taken yet. */
  get complete(): number {
    return this.done.length;
  }

  /** Removes and returns the oldest complete reply. */
  take(): Value {
    assert(this.done.length > 0, "no complete reply");
    return this.done.shift() as Value;
  }

  get mark(): number {
    return this.stack.length;
  }

  retract(mark: number): void {
    this.stack.length = Math.min(mark, this.stack.length);
    this.bytes = this.bytesBefore;
  }

  refuseAbove(bytesMax: number | null): void {
    this.bytesMax = bytesMax;
    if (bytesMax !== null) this.bytesBefore = this.bytes;
  }

  /** Accounts for a bulk string before it is copied. */
  private admit(length: number): void {
    if (this.bytesMax !== null && this.bytes + length > this.bytesMax)
      throw new StrongroomError("REPLY_TOO_LARGE");
    this.bytes += length + bufferBytes;
  }

  private add(value: Value): void {
    let current = value;
    for (;;) {
      const open = this.stack.at(-1);
      if (open === undefined) {
        this.done.push(current);
        this.bytes = 0;
        return;
      }
      open.items.push(current);
      if (open.items.length < open.count) return;
      this.stack.pop();
      if (open.kind === "attribute") return;
      current = close(open);
    }
  }

  private open(kind: Kind, count: number): void {
    const open: Open = { kind, items: [], count };
    if (count === 0) this.add(close(open));
    else this.stack.push(open);
  }

  ok(): void {
    this.add("OK");
  }
  queued(): void {
    this.add("QUEUED");
  }
  simple(text: string): void {
    this.add(text);
  }
  error(text: string): void {
    this.add(new ReplyError(text.replace(/[\r\n]/g, " ")));
  }
  integer(n: number | bigint): void {
    const safe =
      typeof n === "bigint" && BigInt(Number(n)) === n && Number.isSafeInteger(Number(n));
    this.add(safe ? Number(n) : n);
  }
  bulk(data: Uint8Array): void {
    this.admit(data.length);
    this.add(Buffer.from(data));
  }
  bulkFrom(buffer: Buffer, start: number, end: number): void {
    this.admit(end - start);
    this.add(Buffer.from(buffer.subarray(start, end)));
  }
  bulkOf(pieces: readonly Buffer[]): void {
    this.admit(pieces.reduce((sum, { length }) => sum + length, 0));
    this.add(Buffer.concat(pieces));
  }
  bulkText(text: string): void {
    this.add(Buffer.from(text));
  }
  nil(): void {
    this.add(null);
  }
  nilArray(): void {
    this.add(null);
  }
  array(count: number): void {
    this.open("array", count);
  }
  map(pairs: number): void {
    this.open(this.resp3 ? "map" : "array", pairs * 2);
  }
  set(count: number): void {
    this.open(this.resp3 ? "set" : "array", count);
  }
  attribute(pairs: number): void {
    this.open("attribute", pairs * 2);
  }
  unmuted(write: (reply: Reply) => void): void {
    write(this);
  }
  push(count: number): void {
    this.open("array", count);
  }
  double(n: number): void {
    this.add(n);
  }
  bool(b: boolean): void {
    this.add(this.resp3 ? b : Number(b));
  }
  verbatim(_format: string, text: string): void {
    this.add(text);
  }
  decimal(text: string): void {
    this.add(Number(text));
  }
  bigNumber(text: string): void {
    this.add(BigInt(text));
  }
}
