/**
 * Reads resource limits on a system without /proc, such as macOS. Node has no getrlimit(2), but a
 * shell inherits the limits of this process.
 * @module
 */
import { spawnSync } from "node:child_process";

const options = { openFiles: "-n", coreDumps: "-c" } as const;

/** The soft limit; Infinity if there is none or if it is unknown. */
export function softLimit(resource: keyof typeof options): number {
  const { stdout } = spawnSync("/bin/sh", ["-c", `ulimit ${options[resource]}`], { env: {} });
  return /^\d+\n$/.test(String(stdout)) ? Number(String(stdout)) : Number.POSITIVE_INFINITY;
}
