/**
 * A restore drill: restores the backup into a temporary directory, verifies the result, and deletes
 * it. Hazard: a drill must never affect the database. It opens its replicas without a cluster, a
 * backup writer or a state directory, so it has no client for etcd. Its caller gives it a read-only
 * view of the destination.
 * @module
 */
import { join } from "node:path";
import type { Cut } from "../../backup/read/plan.ts";
import { checkSignal } from "../../backup/read/source.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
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

/** @throws VERIFY_DAMAGED, and the errors of `restore`. No files are left behind in either case. */
export function drill(request: DrillRequest, deps: RestoreDeps): Promise<Drilled> {
  const { cuts, workDir } = request;
  const { source, kekSet } = deps;
  return withSystems({ ...request, dataDir: workDir }, deps, async (systemAt) => {
    const { disk, clock, random, primitives } = systemAt(workDir);
    const dataDir = join(workDir, `strongroom-drill-${random.public(12).toString("hex")}`);
    using held = new DisposableStack();
    held.defer(() => removeTree(disk, dataDir));
    const beganMs = clock.monotonicMs();
    const own = { ...request, dataDir, stateDir: "", cluster: cuts.length > 1 };
    const groups = await restore(own, deps).catch((error: unknown) => {
      // A drill always starts from scratch, because it measures a whole restore.
      throw isStrongroomError(error, "RESTORE_SUSPENDED") ? error.cause : error;
    });
    const restoredMs = clock.monotonicMs();
    for (const { group, dataDir } of groups) {
      const step = `group ${group}: verifying the restored data`;
      source.progress(step, 0);
      const system = { disk, random, primitives, stateDir: "" };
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
