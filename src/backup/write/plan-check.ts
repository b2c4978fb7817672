/**
 * Checks that a restore would find a timeline for every group. Hazard: each group's own uploads can
 * succeed while the backup as a whole is useless. Only the leader of the first group checks, and it
 * reads no log entries.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Job, JobOptions } from "../../base/job.ts";
import type { ObjectStore } from "../../platform/objects/objects.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import type { BackupReplica } from "../backup-replica.ts";
import { requireAllGroups } from "../read/plan.ts";
import { lacksKek } from "../read/source.ts";
import { Timelines } from "../read/timeline.ts";
import { groupOf } from "./start.ts";
import type { Timeline } from "./timeline.ts";

/** The groups learn of each other's new timelines within a minute. */
const options: JobOptions = { backoff: 10_000, graceMs: 90_000, alarm: "backup-failed" };
const confirmedMs = 600_000;

/** @param current - Returns the timeline that this node is writing. */
export function addPlanCheck(
  replica: BackupReplica,
  objects: ObjectStore,
  current: () => Timeline | undefined,
): Job {
  const { node } = replica;
  const { clock, scheduler, primitives } = node;
  let checked = { base: null as Timeline["base"], isWhole: true, atMs: 0 };
  const isWhole = (): boolean => replica.engine.slots.table?.includes(0) !== true;
  const isDue = (): boolean => {
    const base = current()?.base ?? null;
    if (base === null) return false;
    if (isWhole() !== checked.isWhole) return true;
    return base !== checked.base || clock.monotonicMs() >= checked.atMs + confirmedMs;
  };
  return replica.jobs.whileLeading("backup-plan", { ...options, isDue }, async (signal) => {
    const { base, place } = current() as Timeline;
    if (replica.machine.midEntry) return;
    const wasWhole = isWhole();
    const rows = new Map(replica.engine.slots.rows);
    const list = [...readGroupList(rows)];
    const isFirst = list.every(([group, { removed }]) => removed || group >= groupOf(node));
    if (list.length > 0 && isFirst) {
      const ports = { objects, clock, scheduler, primitives, signal, keks: node.kekSet.keks };
      await using all = new Timelines({ ...ports, retryMs: 0, progress() {}, warn() {} });
      await requireAllGroups(all, place.timeline, rows).catch((error) => {
        // Another group may have KEKs that this node lacks.
        if (lacksKek(error)) return;
        if (!isStrongroomError(error) || !error.code.startsWith("BACKUP_")) throw error;
        throw new StrongroomError("BACKUP_NOT_RESTORABLE", error.detail, { cause: error });
      });
    }
    checked = { base, isWhole: wasWhole, atMs: clock.monotonicMs() };
  });
}
