/**
 * Prunes a timeline on behalf of a node that may not delete. The node still decides what expires:
 * each base backup lists the bases that are retained, and that list only moves forward. Deleting
 * what precedes the oldest of them is therefore safe while the node is writing.
 * @module
 */
import { overviewOf } from "../read/overview.ts";
import { ask } from "../read/source.ts";
import type { TimelineReader } from "../read/timeline.ts";
import { Pruning } from "./prune.ts";

/**
 * @returns the number of deleted objects.
 * @throws DESTINATION_*, KEK_*, BACKUP_*.
 */
export async function cleanUpTimeline(reader: TimelineReader): Promise<number> {
  const { source, name } = reader;
  const base = (await overviewOf(reader))?.base ?? null;
  if (base === null) return 0;
  const pruning = new Pruning(source, { place: name, base }, base.bases[0]);
  await ask(source, () => pruning.deleteKeys());
  await ask(source, () => pruning.deleteRest());
  return pruning.deleted;
}
