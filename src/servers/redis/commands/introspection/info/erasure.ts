/**
 * The erasure fields in INFO persistence. Times are in seconds since 1970.
 * @module
 */
import type { ErasureSummary } from "../../../../../replica/api/erasure-api.ts";

export function erasureFields(summary: ErasureSummary | undefined): [string, string | number][] {
  if (summary === undefined) return [];
  return [
    ["strongroom_erase_within_seconds", Math.floor(summary.deadlineMs / 1000)],
    ["strongroom_erased_before_time", Math.floor(summary.erasedBeforeMs / 1000)],
    ["strongroom_erasure_cycle", summary.cycle],
    ["strongroom_erasure_step", summary.step],
    ["strongroom_erasure_certificate", summary.certificate],
    ["strongroom_erasures_open", summary.open],
    ["strongroom_erasure_blocked", Number(summary.problem !== "")],
    ["strongroom_erasure_late", Number(summary.late)],
  ];
}
