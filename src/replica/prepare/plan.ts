/**
 * Decides how much preparation a write needs. These functions are pure and allocate nothing;
 * `preload.ts` gathers their inputs and carries out the result.
 * @module
 */
import type { CommandSpec } from "../../state/commands/command.ts";

/** A write to a larger collection always gets a dry run, because it may change too much. */
const directBytesMax = 64 << 20;
/** The same limit for a write that may scan or copy the whole collection. */
export const directWideBytesMax = 1 << 20;
/** A write with more arguments than this may change too many pages to skip the estimate. */
const shortArgumentsMax = 64;
/** Upper bounds for a write's work: per byte of the values under its keys, and per argument. */
export const unitsPerByteMax = 16;
export const unitsPerArgumentMax = 65_536;
/**
 * Upper bound for the bytes changed per byte of these values. For example, a set can become a
 * sorted set.
 */
export const resultPerByteMax = 2;

/** What to do once the records for a write's keys have been loaded. */
export type WritePlan =
  /** No further action. */
  | "load-keys"
  /** A dry run that may end early, in which case the sizes of the keys give the estimate. */
  | "bounded-dry-run"
  /** A complete dry run, which loads the pages of the write and measures its work. */
  | "dry-run"
  /** A complete dry run in every database, because a pending SWAPDB may exchange them. */
  | "dry-run-everywhere"
  /** A dry run of the script, which loads the records of the commands that it calls. */
  | "script-dry-run";

/** A write, and the results of looking up its keys. */
export interface WriteSizes {
  argumentCount: number;
  argumentBytes: number;
  /** True in a transaction that is not light, whose estimate is the sum of its dry runs. */
  inTransaction: boolean;
  /** Total size of the values and pages of all keys that the request has referenced so far. */
  namedBytes: number;
  /** Resident entry of a collection that is large or may have pages on disk, or 0 for none. */
  pagedEntry: number;
  /** True if the command or one of its values calls for a dry run, even without such pages. */
  needsDryRun: boolean;
}

/** The node's memory state, and the request's limits. */
export interface WriteMemory {
  /** True if every record of the store is resident. */
  isComplete: boolean;
  /** False while memory is full. Pages will be evicted, so writes must not rely on them. */
  hasRoom: boolean;
  /** True if a pending SWAPDB may exchange databases. Keys are then looked up in all of them. */
  maySwap: boolean;
  /** Units of work that are left for the request, and for the dry runs of its scripts. */
  unitsLeft: number;
  scriptUnitsLeft: number;
  /** Maximum number of bytes that one request may change. */
  requestChangeMax: number;
}

/**
 * True if a write can be proposed without even looking up its keys.
 * @param holdsAll - True if all records are resident, and memory is not full.
 * @param valueBytesMax - Upper bound for the size of a resident value; Infinity if unknown.
 */
export function canSkip(
  spec: CommandSpec,
  parsed: unknown,
  argumentCount: number,
  holdsAll: boolean,
  valueBytesMax: number,
): boolean {
  if (!holdsAll) return false;
  if (spec.runsScripts) return true;
  if (argumentCount > shortArgumentsMax || valueBytesMax === Number.POSITIVE_INFINITY) return false;
  return spec.preload.isShort?.(parsed) === true;
}

export function planWrite(
  spec: CommandSpec,
  sizes: Readonly<WriteSizes>,
  memory: Readonly<WriteMemory>,
): WritePlan {
  if (spec.runsScripts)
    return memory.isComplete || memory.scriptUnitsLeft <= 0 ? "load-keys" : "script-dry-run";
  const usesPages = sizes.pagedEntry !== 0 && spec.cost.changes !== "replaces";
  if (!usesPages && !sizes.needsDryRun) {
    // Commands such as SCRIPT LOAD change the interpreter's memory, which a dry run cannot undo.
    return sizes.inTransaction && spec.group !== "scripting" ? "dry-run" : "load-keys";
  }
  if (memory.maySwap) return "dry-run-everywhere";
  if (sizes.needsDryRun || sizes.inTransaction) return "dry-run";
  return isBoundBySizes(sizes, memory) ? "bounded-dry-run" : "dry-run";
}

/** True if the write has nothing to load, and the sizes of its keys keep it within its limits. */
function isBoundBySizes(sizes: Readonly<WriteSizes>, memory: Readonly<WriteMemory>): boolean {
  if (!memory.isComplete || !memory.hasRoom) return false;
  const bytes = sizes.namedBytes * resultPerByteMax;
  if (bytes > memory.requestChangeMax || bytes * unitsPerByteMax > memory.unitsLeft) return false;
  return sizes.argumentCount <= shortArgumentsMax && sizes.argumentBytes <= sizes.namedBytes;
}

/** True if a write may scan or copy whole values. */
export function isWide({ cost }: CommandSpec): boolean {
  return cost.ranges === true || cost.changes === "copies";
}

/** The largest fully resident collection, in bytes, that a write may use without a dry run. */
export function collectionBytesMax(isWideWrite: boolean): number {
  return isWideWrite ? directWideBytesMax : directBytesMax;
}

/** False for a command whose transaction always needs a dry run. */
export function mayBeLight(spec: CommandSpec): boolean {
  return spec.cost.changes !== "copies" && !spec.runsScripts && spec.preload.moves !== "databases";
}

/**
 * True while a transaction is light, meaning that it stays within its limits even in the worst
 * case, and so needs no dry run.
 * @param unitsLeft - The budget that remains after the worst case for its arguments.
 * @param changeMax - Bytes that one log entry may change.
 */
export function isLight(
  sizes: Readonly<WriteSizes>,
  unitsLeft: number,
  changeMax: number,
): boolean {
  const { namedBytes } = sizes;
  if (sizes.pagedEntry !== 0 || sizes.needsDryRun) return false;
  if (namedBytes > Math.min(directBytesMax, changeMax)) return false;
  return namedBytes * unitsPerByteMax <= unitsLeft;
}
