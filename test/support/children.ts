/**
 * Finds the processes that the supervisor of a machine has started.
 * @module
 */
import { spawnSync } from "node:child_process";

/** The id of the process, or NaN if it is not running. */
export function childOf(supervisor: number | undefined, kind: "node" | "etcd"): number {
  const mark = kind === "node" ? "machine-node" : "max-learners";
  const { stdout } = spawnSync("pgrep", ["-P", String(supervisor), "-f", mark]);
  return Number.parseInt(String(stdout), 10);
}
