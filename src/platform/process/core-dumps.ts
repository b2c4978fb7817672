/**
 * Turns off the core dumps of this process. A dump would write data keys and values to the disk as
 * plaintext. Source: core(5).
 * @module
 */
import { writeFileSync } from "node:fs";
import { loadNative } from "../native/native.ts";
import { softLimit } from "./limits.ts";

/**
 * Sets the core dump size limit to 0. Only the addon can set that limit, and the kernel ignores it
 * when it pipes dumps to a program, so this also excludes all memory from dumps.
 * @returns false if neither was possible, and the limit was not already 0.
 */
export function forbidCoreDumps(): boolean {
  const isLimited = loadNative()?.forbidCoreDumps() === 0;
  try {
    writeFileSync("/proc/self/coredump_filter", "0");
    return true;
  } catch {
    return isLimited || softLimit("coreDumps") === 0;
  }
}
