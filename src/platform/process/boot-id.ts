/**
 * The random id that Linux generates at each boot (random(4)).
 * @module
 */
import type { Disk } from "../../base/ports.ts";

export const bootIdPath = "/proc/sys/kernel/random/boot_id";

/** Null on a system that has none. */
export function bootId(disk: Pick<Disk, "readFile">): string | null {
  try {
    return disk.readFile(bootIdPath).toString("latin1").trim() || null;
  } catch {
    return null;
  }
}
