/**
 * Finds what remains from before the feature level at which files hide their structure. A key that
 * was activated after that level has only opaque segments or padded entries, so replacing and
 * rewriting the older keys completes the upgrade. See docs/design/encryption.md#opaque-files.
 * @module
 */
import { hasFeature, levelOf } from "../../base/feature-level.ts";
import type { ControlState, KeyRow } from "../../control/state.ts";
import type { SegmentStore } from "../../storage/store/segments/store.ts";
import type { RewriteJobs } from "./rewrites.ts";

export interface FormatSource {
  readonly control: ControlState;
  readonly store: Pick<SegmentStore, "oldFormatKeyIds">;
  readonly rewrites: Pick<RewriteJobs, "info">;
  /** Null on a single node. */
  readonly cluster: { readonly first: number } | null;
}

const raiseDetail = `level ${levelOf("opaque-store")}`;

/**
 * The index of the entry that raised the database to that level, or Infinity if none has yet. It is
 * 0 if the database was created at that level, or if the history has long since dropped the event.
 */
export function opaqueSince({ featureLevel, history }: ControlState): number {
  if (!hasFeature(featureLevel, "opaque-store")) return Number.POSITIVE_INFINITY;
  for (const { kind, detail, index } of history.events.values())
    if (kind === "feature-level" && detail === raiseDetail) return index;
  return 0;
}

/** The keys that this node needs to have rotated or rewritten. None below that level. */
export function oldFormatKeys({ control, store, rewrites, cluster }: FormatSource): KeyRow[] {
  const since = opaqueSince(control);
  if (since === Number.POSITIVE_INFINITY) return [];
  const inSegments = store.oldFormatKeyIds();
  const keys = [...control.keys.values()];
  const isOld = ({ activated }: KeyRow): boolean => activated > 0 && activated < since;
  // Rewriting a log key deletes the whole log, so the last one stands for all.
  const lastLogKey = keys.findLast((key) => key.purpose === "log" && isOld(key));
  return keys.filter((key) => {
    if (inSegments.has(key.id)) return true;
    if (!isOld(key) || (key.purpose !== "storage" && key.purpose !== "log")) return false;
    if (key.state === "active") return true;
    const rewrite = rewrites.info(key.id)?.state;
    // A rewrite ends only when the files have been deleted.
    if (key.purpose === "storage") return rewrite === "running";
    if (key !== lastLogKey) return false;
    return cluster === null ? rewrite !== "done" : cluster.first < since;
  });
}
