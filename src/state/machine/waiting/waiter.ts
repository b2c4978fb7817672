// Permanent format of a waiter in the hash "waiting" of the internal database:
//
//   field   full node id u64 | number u64
//   value   version 1 u8 | log index u64 | ordinal u32 | database u8 | command code u16 |
//           argc u32 | argc × (length u32 | bytes)
/**
 * A client that waits in a blocking command, as every replica knows it.
 * @module
 */
import { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import { StrongroomError } from "../../../base/errors.ts";
import { Args } from "../../commands/args.ts";
import type { CommandSpec, Waits } from "../../commands/command.ts";

const valueVersion = 1;
export const waiterFieldBytes = 16;

export interface WaitingSpec extends CommandSpec {
  readonly waits: Waits<unknown>;
}

export interface Waiter {
  /** Full id of the node to which the client is connected. */
  readonly node: bigint;
  /** The number that this node assigned to the wait. */
  readonly number: number;
  /** Log position of the command. Clients are served in this order. */
  readonly index: number;
  readonly ordinal: number;
  readonly database: number;
  readonly spec: WaitingSpec;
  /** A copy of the arguments, without the wait number. */
  readonly args: Args;
  /** The result of `spec.parse` for `args`. */
  readonly parsed: unknown;
}

export const byArrival = (one: Waiter, other: Waiter): number =>
  one.index - other.index || one.ordinal - other.ordinal;

export function fieldOf(node: bigint, number: number): Buffer {
  return new ByteWriter(waiterFieldBytes).u64(node).safe64(number).finish();
}

export function rowOf({ index, ordinal, database, spec, args }: Waiter): Buffer {
  const writer = new ByteWriter(20 + 4 * args.count + args.buffer.length);
  writer.u8(valueVersion).safe64(index).u32(ordinal).u8(database).u16(spec.code).u32(args.count);
  for (let n = 0; n < args.count; n++) writer.u32(args.length(n)).bytes(args.bytes(n));
  return writer.finish();
}

/** @throws StrongroomError for a field or a value that this build does not support. */
export function readWaiter(
  field: Buffer,
  value: Buffer,
  specOf: (code: number) => CommandSpec | undefined,
): Waiter {
  const name = new ByteReader(field);
  const node = name.u64();
  const number = name.safe64();
  name.finish();
  const reader = new ByteReader(value);
  const version = reader.u8();
  if (version !== valueVersion)
    throw new StrongroomError("FORMAT_VERSION", `a waiting client has version ${version}`);
  const index = reader.safe64();
  const ordinal = reader.u32();
  const database = reader.u8();
  const spec = specOf(reader.u16());
  if (spec?.waits === undefined)
    throw new StrongroomError("FORMAT_RANGE", "the command of a waiting client");
  const parts: Buffer[] = [];
  for (let left = reader.u32(); left > 0; left--) parts.push(reader.bytes(reader.u32()));
  reader.finish();
  const args = Args.from(parts);
  const parsed = spec.parse(args);
  return { node, number, index, ordinal, database, spec: spec as WaitingSpec, args, parsed };
}
