/**
 * The largest command that fits into a node's memory, and the error for a larger one.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { valueBytesFor } from "../../../base/memory-budget.ts";
import type { RespLimits } from "../../../resp/limits.ts";
import type { RespParser } from "../../../resp/parser.ts";
import type { CommandSize } from "../../../resp/skipper.ts";
import { mebibytes, shortfall } from "../../../state/keyspace/memory-limits.ts";

/** The memory for an argument's offsets and views, while it is parsed, logged and applied. */
const argumentBytes = 64;
/** A command may have this many values of the largest size. See `MemoryLimits.temporaryMax`. */
const valuesMax = 4;

export function commandSizeFor(memoryBytes: number, temporaryMax: number): CommandSize {
  const count = Math.floor(temporaryMax / argumentBytes);
  return { count, bytes: temporaryMax, valueBytes: valueBytesFor(memoryBytes) };
}

/** The reply to the command that the parser has just skipped. */
export function oversizedText({ skipped }: RespParser, { fitting }: RespLimits): string {
  const [size, most] = [skipped, fitting] as CommandSize[];
  let limit = `${mebibytes(most.bytes)} for a command`;
  if (size.count > most.count) limit = `${most.count} arguments`;
  if (size.valueBytes > most.valueBytes) limit = `${mebibytes(most.valueBytes)} for a value`;
  const bytes = Math.max(size.bytes, size.count * argumentBytes);
  const detail = shortfall(limit, Math.max(size.valueBytes, bytes / valuesMax));
  return `ERR ${new StrongroomError("COMMAND_TOO_LARGE", detail).explain()}`;
}
