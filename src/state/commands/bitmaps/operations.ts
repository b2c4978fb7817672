/**
 * Parses and runs the operations of BITFIELD and BITFIELD_RO in order. All operations are checked
 * before the first one runs.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { StringView } from "../../keyspace/collections.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { type Args, parseInt64 } from "../args.ts";
import { syntaxError } from "../errors.ts";
import { type FieldType, fitField, type Overflow, readField, writeField } from "./field.ts";
import { bitOffset, byteOf } from "./offset.ts";

interface Operation {
  readonly kind: "get" | "set" | "incrby";
  readonly type: FieldType;
  readonly offset: number;
  readonly value: bigint;
  readonly overflow: Overflow;
}

export interface Operations {
  readonly key: Buffer;
  readonly list: Operation[];
  /** Length in bytes that the string needs for the writes in the list; 0 if there are none. */
  readonly bytesNeeded: number;
  readonly writes: number;
}

const overflows = ["wrap", "sat", "fail"] as const;
/** The bytes that one field touches. */
const window = new Uint8Array(9);
const signedMark = 0x69;
const unsignedMark = 0x75;

function typeAt(args: Args, i: number): FieldType {
  const start = args.start(i);
  const mark = args.length(i) > 0 ? args.buffer[start] : 0;
  const bits = parseInt64(args.buffer, Math.min(start + 1, args.end(i)), args.end(i)) ?? 0n;
  const signed = mark === signedMark;
  if ((!signed && mark !== unsignedMark) || bits < 1n || bits > (signed ? 64n : 63n))
    throw new CommandError(
      "ERR Invalid bitfield type. Use something like i16 u8. " +
        "Note that u64 is not supported but i64 is.",
    );
  return { signed, bits: Number(bits) };
}

function overflowAt(args: Args, i: number): Overflow {
  const overflow = overflows.find((name) => args.is(i, name));
  if (overflow === undefined) throw new CommandError("ERR Invalid OVERFLOW type specified");
  return overflow;
}

function kindAt(args: Args, i: number): Operation["kind"] {
  const left = args.count - i - 1;
  if (left >= 2 && args.is(i, "get")) return "get";
  if (left >= 3 && args.is(i, "set")) return "set";
  if (left >= 3 && args.is(i, "incrby")) return "incrby";
  throw syntaxError();
}

export function parseOperations(args: Args): Operations {
  const list: Operation[] = [];
  let overflow: Overflow = "wrap";
  let bytesNeeded = 0;
  let at = 1;
  while (at < args.count) {
    if (at + 1 < args.count && args.is(at, "overflow")) {
      overflow = overflowAt(args, at + 1);
      at += 2;
      continue;
    }
    const kind = kindAt(args, at);
    const type = typeAt(args, at + 1);
    const offset = bitOffset(args, at + 2, type.bits);
    const value = kind === "get" ? 0n : args.int64(at + 3);
    if (kind !== "get") bytesNeeded = Math.max(bytesNeeded, byteOf(offset + type.bits - 1) + 1);
    list.push({ kind, type, offset, value, overflow });
    at += kind === "get" ? 3 : 4;
  }
  const writes = list.filter(({ kind }) => kind !== "get").length;
  return { key: args.bytes(0), list, bytesNeeded, writes };
}

/** The result of an operation, or null if OVERFLOW FAIL prevents the write. */
function resultOf({ kind, type, value, overflow }: Operation, old: bigint): bigint | null {
  if (kind === "get") return old;
  return kind === "set"
    ? fitField(type, value, 0n, overflow)
    : fitField(type, old, value, overflow);
}

/**
 * Runs the operations and writes the reply. Writes only values that change, so that WATCH is not
 * triggered needlessly.
 * @param hasGrown - Whether this command has extended the string.
 * @returns whether Redis reports a change.
 */
export function runOperations(
  list: readonly Operation[],
  value: StringView,
  reply: Reply,
  hasGrown = false,
): boolean {
  let changed = false;
  reply.array(list.length);
  for (const operation of list) {
    const { kind, type, offset } = operation;
    const from = byteOf(offset);
    const to = byteOf(offset + type.bits - 1) + 1;
    window.fill(0).set(value.read(from, to));
    const old = readField(window, offset % 8, type);
    const result = resultOf(operation, old);
    if (result === null) {
      reply.nil();
      continue;
    }
    reply.integer(kind === "set" ? old : result);
    if (result !== old) {
      writeField(window, offset % 8, type, result);
      value.write(from, window.subarray(0, to - from));
    }
    if (result !== old || (hasGrown && kind !== "get")) changed = true;
  }
  return changed;
}
