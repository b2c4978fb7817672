/**
 * Estimates how many bytes of values a command will change, beyond the bytes of its arguments. A
 * SETBIT of twenty bytes changes a chunk of 32 KiB, and an EXPIRE causes a whole record to be
 * written again. The proposer uses this estimate to close and delay batches, so that the unflushed
 * data stays bounded. The estimate uses only the resident set. The state machine enforces the hard
 * limits of an entry.
 * @module
 */
import type { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import type { Databases } from "../../state/keyspace/databases.ts";

/**
 * Values of at least this size are counted once, no matter how often a batch changes them in place.
 */
const singledBytes = 64 * 1024;

export class ChangeEstimate {
  bytes = 0;
  /** Units of work of the commands that had a dry run, or that may scan a whole collection. */
  units = 0;
  /** Bytes counted for each large value, by the hash of its key. */
  private readonly large = new Map<number, number>();

  add(bytes: number, hash: number): void {
    if (bytes < singledBytes) {
      this.bytes += bytes;
      return;
    }
    const counted = this.large.get(hash) ?? 0;
    if (bytes <= counted) return;
    this.bytes += bytes - counted;
    this.large.set(hash, bytes);
  }

  reset(): void {
    this.bytes = this.units = 0;
    if (this.large.size > 0) this.large.clear();
  }
}

/**
 * Adds the estimate for one command.
 * @param parsed - The result of the command's `parse` for `args`.
 */
export function estimateChange(
  growth: ChangeEstimate,
  databases: Databases,
  spec: CommandSpec,
  db: number,
  args: Args,
  parsed: unknown,
): void {
  if (spec.cost.changes === "replaces") return;
  const { first, last, step } = spec.keys;
  let bytes = spec.cost.resultBytesMin?.(parsed) ?? 0;
  if (first === 0) {
    growth.bytes += bytes;
    return;
  }
  const database = databases.database(db);
  const { entries } = databases.resident;
  const { buffer, count } = args;
  // Arguments are numbered from 0, excluding the command and subcommand names.
  const names = spec.isSubcommand ? 2 : 1;
  const end = last < 0 ? count + last : Math.min(last - names, count - 1);
  for (let n = first - names; n <= end; n += step)
    bytes += database.residentLength(buffer, args.start(n), args.end(n));
  if (bytes === 0) return;
  if (spec.cost.changes === "copies" || bytes < singledBytes) {
    growth.bytes += bytes;
    return;
  }
  const start = args.start(first - names);
  const to = args.end(first - names);
  growth.add(bytes, entries.hashOf(database.keyspaceId, buffer, start, to));
}
