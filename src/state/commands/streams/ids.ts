/**
 * Parses ids of stream entries: `milliseconds-sequence`, where the second part may be missing.
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { idAfter, idBefore, idOf, maxId, zeroId } from "../../keyspace/streams/ids.ts";
import { type Args, parseUint64 } from "../args.ts";

const textBytesMax = 127;
const u64Max = 2n ** 64n - 1n;

const invalidId = (): CommandError =>
  new CommandError("ERR Invalid stream ID specified as stream command argument");

/** Argument i, truncated at a zero byte as in Redis. */
function textAt(args: Args, i: number): string {
  if (args.length(i) > textBytesMax) throw invalidId();
  return args.text(i).split("\0", 1)[0];
}

function parse(text: string, missing: bigint): Buffer {
  const [first = "", ...rest] = text.split("-");
  const ms = parseUint64(first);
  const sequence = rest.length === 0 ? missing : parseUint64(rest.join("-"));
  if (ms === null || sequence === null) throw invalidId();
  return idOf(ms, sequence);
}

/**
 * Argument i as an id. `-` and `+` are invalid.
 * @param missing - The sequence number if the argument has none.
 * @throws CommandError
 */
export function idAt(args: Args, i: number, missing = 0n): Buffer {
  return parse(textAt(args, i), missing);
}

/** Arguments from i on as ids, by default all. @throws CommandError */
export function idsFrom(args: Args, i: number, count = args.count - i): Buffer[] {
  return Array.from({ length: count }, (_, n) => idAt(args, i + n));
}

/** The id of XADD. */
export interface GivenId {
  readonly id: Buffer;
  /** False for `milliseconds-*`: XADD chooses the sequence number. */
  readonly hasSequence: boolean;
}

/** @throws CommandError */
export function givenIdAt(args: Args, i: number): GivenId {
  const text = textAt(args, i);
  const hasSequence = !/^[^-]*-\*$/.test(text);
  return { id: parse(hasSequence ? text : text.slice(0, -2), 0n), hasSequence };
}

/** Argument i as an id; `-` and `+` are the lowest and the highest one. @throws CommandError */
export function edgeAt(args: Args, i: number, missing = 0n): Buffer {
  const text = textAt(args, i);
  if (text === "-") return zeroId;
  return text === "+" ? maxId : parse(text, missing);
}

/** First id of a range: `(` excludes the id itself. @throws CommandError */
export function startAt(args: Args, i: number): Buffer {
  if (!isExclusive(args, i)) return edgeAt(args, i);
  const after = idAfter(parse(textAt(args, i).slice(1), 0n));
  if (after === null) throw new CommandError("ERR invalid start ID for the interval");
  return after;
}

/** Last id of a range. @throws CommandError */
export function endAt(args: Args, i: number): Buffer {
  if (!isExclusive(args, i)) return edgeAt(args, i, u64Max);
  const before = idBefore(parse(textAt(args, i).slice(1), u64Max));
  if (before === null) throw new CommandError("ERR invalid end ID for the interval");
  return before;
}

function isExclusive(args: Args, i: number): boolean {
  return args.length(i) > 1 && args.buffer[args.start(i)] === 0x28;
}
