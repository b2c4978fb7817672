/**
 * Turns off the core dumps of this process. A dump would write data keys and values to the disk as
 * plaintext. Source: core(5).
 * @module
 */
import { writeFileSync } from "node:fs";
import { loadNative } from "../native/native.ts";

/**
 * Sets the limit of a dump's size to 0. The kernel ignores that limit when it sends dumps to a
 * program, and only the addon can set it. So this also excludes all memory from a dump.
 * @returns false if neither was possible.
 */
export function forbidCoreDumps(): boolean {
  const isLimited = loadNative()?.forbidCoreDumps() === 0;
  try {
    writeFileSync("/proc/self/coredump_filter", "0");
    return true;
  } catch {
    return isLimited;
  }
}
