/**
 * A restore drill: restores the backup into a temporary directory, verifies the result, and deletes
 * it. Hazard: a drill must never affect the database. It opens its replicas without a cluster, a
 * backup writer or a state directory, so it has no client for etcd. Its caller gives it a read-only
 * view of the destination. The copy must not outlive an erasure, so only this process can read it.
 * @module
 */

import { join } from "node:path";
import type { Cut } from "../../backup/read/plan.ts";
import { type BackupSource, checkSignal } from "../../backup/read/source.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import { isSystemError } from "../../platform/disk/path-errors.ts";
import { ScratchDisk } from "../../platform/disk/scratch.ts";
import { verifyWithKeks } from "../verify/directory.ts";
import { removeTree } from "./new-directory.ts";
import { restore } from "./restore.ts";
import { type RestoreDeps, type RestoreOptions, withSystems } from "./system.ts";

interface DrillRequest extends Omit<RestoreOptions, "dataDir" | "stateDir" | "nodeId"> {
  readonly cuts: readonly Cut[];
  /** The existing directory in which the temporary one is created. */
  readonly workDir: string;
}

interface Drilled {
  readonly keys: number;
  /** Durations, in milliseconds. */
  readonly restoreMs: number;
  readonly checkMs: number;
}

/** Held for as long as the drill in that directory is running. */
const lockOf = (workDir: string, name: string): string => join(workDir, `.${name}.lock`);

/** Deletes the directories of this user's drills that were killed. */
function removeAbandoned(disk: Disk, workDir: string, source: BackupSource): void {
  for (const name of disk.list(workDir)) {
    const path = join(workDir, name);
    if (!/^strongroom-drill-[0-9a-f]{24}$/.test(name)) continue;
    const status = disk.status(path);
    if (status?.kind !== "directory" || status.isForeign) continue;
    try {
      const lock = disk.lock(lockOf(workDir, name));
      if (lock === null) continue;
      using held = new DisposableStack();
      held.defer(() => lock.remove());
      removeTree(disk, path);
    } catch (error) {
      if (!isSystemError(error)) throw error;
      source.warn(`${path} is from another drill, and could not be removed: ${error.code}`);
    }
  }
}

/** @throws VERIFY_DAMAGED, and the errors of `restore`. No files are left behind in either case. */
export function drill(request: DrillRequest, deps: RestoreDeps): Promise<Drilled> {
  const { cuts, workDir } = request;
  const { source, kekSet } = deps;
  return withSystems({ ...request, dataDir: workDir }, deps, async (systemAt) => {
    const { disk, clock, random, primitives } = systemAt(workDir);
    removeAbandoned(disk, workDir, source);
    const name = `strongroom-drill-${random.public(12).toString("hex")}`;
    const dataDir = join(workDir, name);
    using scratch = ScratchDisk.ephemeral(disk, random, dataDir);
    using held = new DisposableStack();
    held.adopt(disk.lock(lockOf(workDir, name)), (lock) => lock?.remove());
    held.defer(() => removeTree(disk, dataDir));
    const beganMs = clock.monotonicMs();
    const own = { ...request, dataDir, stateDir: "", cluster: cuts.length > 1 };
    const groups = await restore(own, { ...deps, disk: scratch }).catch((error: unknown) => {
      // A drill always starts from scratch, because it measures a whole restore.
      throw isStrongroomError(error, "RESTORE_SUSPENDED") ? error.cause : error;
    });
    const restoredMs = clock.monotonicMs();
    for (const { group, dataDir } of groups) {
      const step = `group ${group}: verifying the restored data`;
      source.progress(step, 0);
      const system = { disk: scratch, random, primitives, stateDir: "" };
      const [corruption] = (await verifyWithKeks(system, dataDir, kekSet.keks)).corruption;
      if (corruption !== undefined) {
        const detail = `the restore of group ${group}, ${corruption.path}: ${corruption.problem}`;
        throw new StrongroomError("VERIFY_DAMAGED", detail);
      }
      source.progress(step, 1);
      checkSignal(source);
    }
    return {
      keys: groups.reduce((sum, { keys }) => sum + keys, 0),
      restoreMs: Math.round(restoredMs - beganMs),
      checkMs: Math.round(clock.monotonicMs() - restoredMs),
    };
  });
}
