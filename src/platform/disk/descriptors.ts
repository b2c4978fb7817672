/**
 * The maximum number of open file descriptors of this process. Node raises the soft limit to the
 * hard limit when it starts, so the soft limit found here cannot be raised further.
 * @module
 */
import { readFileSync } from "node:fs";
import { softLimit } from "../process/limits.ts";

/**
 * Parses the soft limit from the contents of /proc/pid/limits (see proc(5)). Returns Infinity if
 * there is none.
 */
export function openFilesIn(limits: string): number {
  const found = /^Max open files +(\d+) /m.exec(limits);
  return found === null ? Number.POSITIVE_INFINITY : Number(found[1]);
}

let known: number | undefined;

/** Returns RLIMIT_NOFILE as of the first call, or Infinity if it is unlimited or unknown. */
export function descriptorsMax(): number {
  known ??= read();
  return known;
}

function read(): number {
  try {
    return openFilesIn(readFileSync("/proc/self/limits", "latin1"));
  } catch {
    return softLimit("openFiles");
  }
}
