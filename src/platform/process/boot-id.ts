/**
 * The random id that Linux (random(4)) and macOS generate at each boot.
 * @module
 */
import { execFileSync } from "node:child_process";
import type { Disk } from "../../base/ports.ts";

export const bootIdPath = "/proc/sys/kernel/random/boot_id";

function bootSession(): string | null {
  const options = { encoding: "latin1", stdio: "pipe", env: {} } as const;
  return execFileSync("/usr/sbin/sysctl", ["-n", "kern.bootsessionuuid"], options).trim() || null;
}

/** Null on a system that has no boot id. */
export function bootId(disk: Pick<Disk, "readFile">): string | null {
  try {
    if (process.platform === "darwin") return bootSession();
    return disk.readFile(bootIdPath).toString("latin1").trim() || null;
  } catch {
    return null;
  }
}
