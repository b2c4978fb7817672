/**
 * The largest command that fits into a node's memory, and the error for a larger one.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { valueBytesBesideEtcd, valueBytesFor } from "../../../base/memory-budget.ts";
import type { CommandSize } from "../../../resp/skipper.ts";
import { type MemoryLimits, mebibytes, shortfall } from "../../../state/keyspace/memory-limits.ts";
import type { ConnectionServer } from "../connection-api.ts";

type Server = Pick<ConnectionServer, "limits" | "host">;

/** The memory for an argument's offsets and views, while it is parsed, logged and applied. */
const argumentBytes = 64;
/** A command may have this many values of the largest size. See `MemoryLimits.temporaryMax`. */
const valuesMax = 4;

export function commandSizeFor(memoryBytes: number, limits: MemoryLimits): CommandSize {
  const { temporaryMax, valueBytesMax } = limits;
  const isBesideEtcd = valueBytesMax === valueBytesBesideEtcd(memoryBytes);
  const valueBytes = isBesideEtcd ? valueBytesMax : valueBytesFor(memoryBytes);
  return { count: Math.floor(temporaryMax / argumentBytes), bytes: temporaryMax, valueBytes };
}

/** The reply to a command that the parser has skipped. */
export function oversizedText({ limits, host }: Server, size: CommandSize): string {
  const { bulkBytesMax, fitting } = limits;
  const most = fitting as CommandSize;
  let limit = `${mebibytes(most.bytes)} for a command`;
  if (size.count > most.count) limit = `${most.count} arguments`;
  if (size.valueBytes > bulkBytesMax) limit = `${mebibytes(bulkBytesMax)} for a value`;
  const bytes = Math.max(size.bytes, size.count * argumentBytes);
  const baseBytes = Math.max(size.valueBytes, bytes / valuesMax);
  const { totalMemoryBytes } = host.processStats();
  const hasOwnEtcd = most.valueBytes < valueBytesFor(totalMemoryBytes);
  const detail =
    baseBytes > most.valueBytes
      ? shortfall(limit, baseBytes, hasOwnEtcd)
      : `the limit is ${limit}, and follows from --value-bytes-max`;
  return `ERR ${new StrongroomError("COMMAND_TOO_LARGE", detail).explain()}`;
}
