/**
 * Drives the comparison of a group's nodes for `cluster doctor --deep`. FLUSHDB, SWAPDB or a long
 * pause makes the nodes repeat a part of their work, which can take minutes in a large database.
 * @module
 */
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import type { Comparison } from "../../replica/api/doctor-api.ts";
import type { Progress } from "../admin/progress.ts";

/** A comparison gives up after this many steps without progress, since it last got further. */
const stallsMax = 60;

/** @returns null if the data changes too fast. */
export async function compare(
  client: { compareReplicas(): Promise<Comparison> },
  progress: Pick<Progress, "show" | "end">,
): Promise<Comparison | null> {
  let most = 0;
  let previous = 0;
  try {
    for (let stalls = 0; stalls < stallsMax;) {
      const comparison = await client.compareReplicas();
      if (comparison.isDone) return comparison;
      const sum = (name: "scanned" | "keys"): number =>
        comparison.replicas.reduce((count, replica) => count + replica[name], 0);
      const scanned = sum("scanned");
      if (scanned > most) stalls = 0;
      if (scanned <= previous) stalls++;
      most = Math.max(most, scanned);
      previous = scanned;
      if (scanned > 0) progress.show(scanned / sum("keys"), "comparing the nodes");
      await keepAliveScheduler.delay(scanned === 0 ? 100 : 500);
    }
    return null;
  } finally {
    progress.end();
  }
}
