/**
 * The reply of a command. A command calls one method per value and does not know protocol versions
 * or sockets. For an aggregate it calls the opening method with a count, then writes that many
 * values. Hazard: a wrong count desynchronises the connection. RESP2 and RESP3: redis.io, "Redis
 * serialization protocol".
 * @module
 */

export interface Reply {
  /**
   * True after HELLO 3. Only for the few commands whose structure differs between the protocols.
   */
  readonly resp3: boolean;
  /** The current position, for `retract`. */
  readonly mark?: number;
  /** Discards the incomplete value that was begun after `mark`, in the same tick. */
  retract?(mark: number): void;
  /**
   * While a limit is set, any method may throw REPLY_TOO_LARGE, and `retract` must follow. Only a
   * read can fail this way.
   * @param bytesMax - For a reply that has no limit of its own. Null disables the limit.
   */
  refuseAbove?(bytesMax: number | null): void;
  /** `+OK` */
  ok(): void;
  /** `+QUEUED` */
  queued(): void;
  /** A status line in latin1, one byte per character. CR and LF are replaced by spaces. */
  simple(text: string): void;
  /**
   * The complete error text with its prefix ("ERR ...") but without the dash, in latin1: quoted
   * parts of a request are decoded as latin1. CR and LF are replaced by spaces.
   */
  error(text: string): void;
  /** A safe integer, or a bigint within 64 bits. */
  integer(n: number | bigint): void;
  bulk(data: Uint8Array): void;
  /** Copies the bytes `buffer[start, end)` before it returns. */
  bulkFrom(buffer: Buffer, start: number, end: number): void;
  /** One bulk string with the bytes of all pieces. Copies them before it returns. */
  bulkOf(pieces: readonly Buffer[]): void;
  /** A bulk string with the UTF-8 bytes of the text. */
  bulkText(text: string): void;
  /** RESP2 `$-1`, RESP3 `_`. */
  nil(): void;
  /** RESP2 `*-1`, RESP3 `_`. */
  nilArray(): void;
  array(count: number): void;
  /** Must be followed by `pairs` keys and values. RESP2: an array of twice that length. */
  map(pairs: number): void;
  /** RESP2: an array. */
  set(count: number): void;
  /**
   * RESP3 only. Must be followed by `pairs` keys and values, then by the reply that they describe.
   */
  attribute(pairs: number): void;
  /** Out-of-band data. RESP2: an array. */
  push(count: number): void;
  /** Sends the output of `write` even if replies are off (CLIENT REPLY OFF and SKIP). */
  unmuted(write: (reply: Reply) => void): void;
  /** RESP2: a bulk string. */
  double(n: number): void;
  /** A double with the given text. RESP2: a bulk string. */
  decimal(text: string): void;
  /** RESP2: the integer 1 or 0. */
  bool(b: boolean): void;
  /** `format` has three characters ("txt", "mkd"). RESP2: a bulk string. */
  verbatim(format: string, text: string): void;
  /** An integer of any length. RESP2: a bulk string. */
  bigNumber(text: string): void;
}
