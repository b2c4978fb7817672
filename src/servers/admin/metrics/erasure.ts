/**
 * Erasure metrics. Every node reports the schedule, but only the leader knows whether an erasure is
 * blocked.
 * @module
 */
import type { ErasureSummary } from "../../../replica/api/erasure-api.ts";
import { type Family, gauge, sample } from "./family.ts";

function erasure(name: string, help: string, read: (summary: ErasureSummary) => number): Family {
  return gauge(`strongroom_erasure_${name}`, help, ({ node: { status } }) =>
    status.erasure === undefined ? [] : [sample({}, read(status.erasure))],
  );
}

export const erasureFamilies: readonly Family[] = [
  erasure(
    "deadline_seconds",
    "The value of --erase-within; 0 if it is not set",
    (one) => one.deadlineMs / 1000,
  ),
  erasure(
    "erased_before_timestamp_seconds",
    "Everything deleted before this time has been erased from the nodes",
    (one) => one.erasedBeforeMs / 1000,
  ),
  erasure("cycle", "Number of the most recently started cycle", (one) => one.cycle),
  erasure("cycle_running", "1 while a cycle is running", (one) => Number(one.step !== "done")),
  erasure("certificate", "Number of the last certificate", (one) => one.certificate),
  erasure("open", "Erasures without a certificate", (one) => one.open),
  erasure("blocked", "1 while an erasure cannot continue", (one) => Number(one.problem !== "")),
  erasure("late", "1 while a cycle is behind schedule", (one) => Number(one.late)),
];
