/**
 * Decides which times can be restored. The slider, the proposal of another time and the restore
 * command all ask here, so they cannot disagree.
 * @module
 */
import type { ListBackupResponse } from "../../../src/proto/strongroom/admin/v1/admin_pb.ts";
import type { Plain } from "../../../src/servers/admin/convert.ts";

type Listed = Plain<ListBackupResponse>;
export type Timeline = Listed["timelines"][number] & { readonly isWritten: boolean };
export type Backup = Omit<Listed, "timelines"> & { readonly timelines: readonly Timeline[] };

const endOf = ({ periods }: Timeline): number => periods.at(-1)?.toMs ?? 0;

/** @param ms - Null stands for the newest state. */
function covers(timeline: Timeline, ms: number | null): boolean {
  const { periods, gaps } = timeline;
  if (ms !== null) return periods.some(({ fromMs, toMs }) => fromMs <= ms && ms <= toMs);
  return periods.length > 0 && gaps.every(({ toMs }) => toMs <= endOf(timeline));
}

function isCorrupted({ broken, problem }: Timeline, ms: number | null): boolean {
  if (ms === null) return problem !== "" || broken.some(({ toMs }) => toMs === 0);
  return broken.some(({ fromMs, toMs }) => fromMs <= ms && (toMs === 0 || ms <= toMs));
}

/**
 * @param ms - Null stands for the newest state.
 * @returns the timeline of each group, or the reason why some group has none.
 */
export function timelinesAt(
  { timelines }: Backup,
  groups: readonly number[],
  ms: number | null,
): Timeline[] | "uncovered" | "corrupted" {
  const chosen: Timeline[] = [];
  for (const group of groups) {
    const own = timelines.filter((one) => one.group === group);
    // Another timeline holds other data, so it never stands in for a corrupted one.
    const written = own.find(({ isWritten }) => isWritten);
    const found =
      written !== undefined && (ms === null || covers(written, ms))
        ? written
        : own.find((one) => covers(one, ms));
    if (found === undefined) return "uncovered";
    if (isCorrupted(found, ms)) return "corrupted";
    if (!covers(found, ms)) return "uncovered";
    chosen.push(found);
  }
  return chosen;
}

/** The first and the last time of each range that can be restored, in ascending order. */
export function restorableEnds(backup: Backup, groups: readonly number[]): number[] {
  const ends = backup.timelines.flatMap(({ periods, broken }) => [
    ...periods.flatMap(({ fromMs, toMs }) => [fromMs, toMs]),
    ...broken.flatMap(({ fromMs, toMs }) => [fromMs - 1, toMs + 1]),
  ]);
  return ends
    .filter((ms) => Array.isArray(timelinesAt(backup, groups, ms)))
    .toSorted((one, other) => one - other);
}

/** The corrupted periods, up to the timeline's end. */
export const brokenPeriods = (timeline: Timeline) =>
  timeline.broken.map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs || endOf(timeline) }));
