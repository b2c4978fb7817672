/**
 * Describes the state of erasure in a group, for INFO, the metrics and `erase status`.
 * @module
 */
import { firstKeyIds } from "../../control/planning.ts";
import type { ErasureSummary } from "../../replica/api/erasure-api.ts";
import { policiesOf } from "../../replica/policies.ts";
import { lastCertificate } from "./certify.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { keksToReplace } from "./remains.ts";
import { nextCycleMs, periodMs } from "./schedule.ts";

/** Even a very short period leaves time for a restart or a failover. */
const delayMsMin = 5000;

/** A cycle may take a whole period. After half of it, an operator still has time to intervene. */
function isLate(replica: ErasureReplica): boolean {
  const { erasures, node } = replica;
  const { clock, startedMs } = node;
  if (clock.monotonicMs() - startedMs < delayMsMin) return false;
  const cycle = erasures.get("cycle");
  const runs = cycle !== null && cycle.step !== "done";
  const delayMs = clock.nowMs() - (runs ? cycle.beganMs : nextCycleMs(replica));
  return delayMs > Math.max(periodMs(replica) / 2, delayMsMin);
}

/** The job that takes an erasure out of each state. */
export const jobOf = {
  deleting: "erasure-deletion",
  confirming: "erasure-confirmation",
  deleted: "erasure-cycle",
  erasing: "erasure-cycle",
  expiring: "erasure-certificate",
} as const;

/** The reason why this node cannot make progress, or an empty string if there is none. */
function problemOf({ jobs }: ErasureReplica): string {
  const names = [...Object.values(jobOf), "erasure-reminder"];
  return names.map((name) => jobs.problemOf(name)).find((text) => text !== "") ?? "";
}

export function summaryOf(replica: ErasureReplica): ErasureSummary {
  const { erasures, control } = replica;
  const cycle = erasures.get("cycle");
  const last = lastCertificate(replica);
  const certificate = last?.number ?? 0;
  const open = erasures.list("erasure").filter((one) => one.cycle === 0 || one.cycle > certificate);
  const nextMs = nextCycleMs(replica);
  return {
    deadlineMs: policiesOf(replica).eraseWithinMs ?? 0,
    erasedBeforeMs: last?.beganMs ?? control.keys.get(firstKeyIds.storage)?.createdMs ?? 0,
    nextCycleMs: Number.isFinite(nextMs) ? nextMs : 0,
    cycle: cycle?.number ?? 0,
    step: cycle?.step ?? "done",
    certificate,
    open: open.length,
    problem: problemOf(replica),
    late: isLate(replica),
    keksToReplace: keksToReplace(replica),
  };
}
