/**
 * Saves the records of a corrupted segment that are still in the cache. A clean entry equals its
 * stored record, so writing it again changes no data, and needs no log entry.
 *
 * Hazard: a read does not authenticate an unencrypted record, so the cache may hold a forged value,
 * which a flush would make authentic. Unencrypted segments are therefore left alone.
 * @module
 */
import type { Scheduler } from "../../base/ports.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { flag, pinned } from "../../state/keyspace/resident/entries.ts";
import type { SegmentStore } from "../../storage/store/segments/store.ts";
import type { Flusher } from "./flusher.ts";

const stepEntries = 4096;

export interface CacheParts {
  readonly node: { readonly scheduler: Scheduler };
  readonly databases: Databases;
  readonly store: SegmentStore;
  readonly flusher: Flusher;
}

/**
 * Writes all of the segment's cached records, because finding the corrupted ones would take reads
 * of a failing disk on the main thread.
 * @throws the errors of a flush.
 */
export async function rewriteCached(parts: CacheParts, segment: number, signal: AbortSignal) {
  const { node, databases, store, flusher } = parts;
  const { resident } = databases;
  const { entries } = resident;
  const found = store.segments.get(segment);
  if (found === undefined || found.header.keyId === 0) return;
  if (!found.closed) await store.rotate();
  let hasFound = false;
  for (let id = 1; id <= entries.top && !signal.aborted; id++) {
    const isClean = (entries.flags(id) & (pinned | flag.physical)) === flag.physical;
    if (isClean && store.segmentOf(entries.buffer(id), entries.physicalAt(id)) === segment) {
      resident.markUnstored(id);
      hasFound = true;
      if (flusher.full) await flusher.flush();
    }
    if (id % stepEntries === 0) await node.scheduler.yieldNow();
  }
  signal.throwIfAborted();
  if (hasFound) await flusher.flush();
}
