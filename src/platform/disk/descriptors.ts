/**
 * The maximum number of open file descriptors of this process. Node raises the soft limit to the
 * hard limit when it starts, so the soft limit found here cannot be raised further.
 * @module
 */
import { readFileSync } from "node:fs";
import { softLimit } from "../process/limits.ts";

/** The soft limit in the text of /proc/pid/limits (proc(5)); Infinity if there is none. */
export function openFilesIn(limits: string): number {
  const found = /^Max open files +(\d+) /m.exec(limits);
  return found === null ? Number.POSITIVE_INFINITY : Number(found[1]);
}

let known: number | undefined;

/** RLIMIT_NOFILE at the first call; Infinity if there is no limit or it is unknown. */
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
