/**
 * Reads the position of a stopped member from its store, without contacting etcd or the backup.
 * @module
 */
import { readTimelineRow } from "../backup/timeline-row.ts";
import { systemDeps } from "../crypto/kek/deps.ts";
import { openKek } from "../crypto/kek/open.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { type NodeDeps, withStoppedNode } from "./open.ts";

/**
 * Takes as long as a start of the node.
 * @param environment - Opening a KEK removes its secrets from this object.
 * @throws any startup error.
 */
export function inspectStore(options: NodeOptions, environment: NodeJS.ProcessEnv) {
  const kekDeps = { ...systemDeps(), environment };
  const deps: NodeDeps = { openKek: (spec) => openKek(spec, kekDeps) };
  return withStoppedNode({ ...options, backup: undefined }, deps, async (stopped) => {
    const replica = await stopped.withStore();
    const row = readTimelineRow(replica);
    const hasBackup = typeof row === "object" && row.writerEpoch > 0;
    return { appliedIndex: replica.position.index, hasBackup };
  });
}
