/**
 * The reply of a command. A command calls one method per value and does not know protocol versions
 * or sockets. For an aggregate it calls the opening method with a count, then writes that many
 * values. Hazard: a wrong count desynchronises the connection. RESP2 and RESP3: redis.io, "Redis
 * serialization protocol".
 * @module
 */

export interface Reply {
  /**
   * True after HELLO 3. Needed only by the few commands whose structure differs between the
   * protocols.
   */
  readonly resp3: boolean;
  /** The current position, for `retract`. */
  readonly mark?: number;
  /** Discards the incomplete value that was begun after `mark`, in the same tick. */
  retract?(mark: number): void;
  /**
   * While a limit is set, any method may throw REPLY_TOO_LARGE, after which the caller must call
   * `retract`. Only a read can fail this way.
   * @param bytesMax - For a reply that has no limit of its own. Null disables the limit.
   */
  refuseAbove?(bytesMax: number | null): void;
  /** `+OK` */
  ok(): void;
  /** `+QUEUED` */
  queued(): void;
  /** Writes a status line in latin1, one byte per character. CR and LF are replaced by spaces. */
  simple(text: string): void;
  /**
   * Writes an error. The text includes its prefix ("ERR ...") but not the dash. It is written as
   * latin1, because quoted parts of a request are decoded as latin1. CR and LF are replaced by
   * spaces.
   */
  error(text: string): void;
  /** Writes a safe integer, or a bigint that fits in 64 bits. */
  integer(n: number | bigint): void;
  bulk(data: Uint8Array): void;
  /** Copies the bytes `buffer[start, end)` before it returns. */
  bulkFrom(buffer: Buffer, start: number, end: number): void;
  /** Writes the concatenated pieces as one bulk string. They are copied before the call returns. */
  bulkOf(pieces: readonly Buffer[]): void;
  /** Writes the text as a UTF-8 bulk string. */
  bulkText(text: string): void;
  /** RESP2 `$-1`, RESP3 `_`. */
  nil(): void;
  /** RESP2 `*-1`, RESP3 `_`. */
  nilArray(): void;
  array(count: number): void;
  /**
   * Must be followed by `pairs` keys and values. In RESP2, this is an array of twice that length.
   */
  map(pairs: number): void;
  /** In RESP2, this is sent as an array. */
  set(count: number): void;
  /**
   * RESP3 only. Must be followed by `pairs` keys and values, then by the reply that they describe.
   */
  attribute(pairs: number): void;
  /** Starts out-of-band data. In RESP2, this is sent as an array. */
  push(count: number): void;
  /** Sends the output of `write` even if replies are off (CLIENT REPLY OFF and SKIP). */
  unmuted(write: (reply: Reply) => void): void;
  /** In RESP2, this is sent as a bulk string. */
  double(n: number): void;
  /** Writes a double with the given text. In RESP2, this is sent as a bulk string. */
  decimal(text: string): void;
  /** In RESP2, this is sent as the integer 1 or 0. */
  bool(b: boolean): void;
  /**
   * `format` has three characters, such as "txt" or "mkd". In RESP2, this is sent as a bulk string.
   */
  verbatim(format: string, text: string): void;
  /** Writes an integer of any length. In RESP2, this is sent as a bulk string. */
  bigNumber(text: string): void;
}
