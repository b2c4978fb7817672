/**
 * Compares the pages in the store of a node with those that its collections refer to.
 * @module
 */

import type { PhysicalKeys } from "../../crypto/physical-keys.ts";
import { sealedPutOverhead } from "../../formats/codec/record.ts";
import { frameHeaderBytes } from "../../formats/files/framing.ts";
import type { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { PageReclaimer } from "../../replica/flush/page-reclaimer.ts";
import type { RecordLoader } from "../../replica/records/record-loader.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { DroppedPages } from "../../state/keyspace/pages/reclaim.ts";
import { collectionBytes, collectionOffset } from "../../state/keyspace/pages/root.ts";
import { pageBit } from "../../state/keyspace/resident/entries.ts";
import { ResidentPages } from "../../state/keyspace/resident/page-store.ts";
import type { StateMachine } from "../../state/machine/machine.ts";
import { IndexCursor } from "../../storage/store/segments/index/cursor.ts";
import {
  slotCollection,
  slotPlaced,
  slotRoot,
  slotTombstone,
  wordFlags,
  wordKeyspace,
  wordOffset,
  wordSegment,
} from "../../storage/store/segments/index/shard.ts";
import type { StoreState } from "../../storage/store/segments/state/store-state.ts";
import type { SegmentStore } from "../../storage/store/segments/store.ts";
import type { StrongroomNode } from "../open.ts";

interface Parts {
  readonly databases: Databases;
  readonly source: RecordLoader;
  readonly keys: PhysicalKeys;
  readonly state: StoreState;
}

/** The databases of a running node. */
export function databasesOf({ engine }: StrongroomNode): Databases {
  return (engine as unknown as { deps: { machine: StateMachine } }).deps.machine.databases;
}

function partsOf(node: StrongroomNode): Parts {
  const databases = databasesOf(node);
  const source = databases.resident.source as RecordLoader;
  const { keys, store } = source as unknown as { keys: PhysicalKeys; store: SegmentStore };
  return {
    databases,
    source,
    keys,
    state: (store as unknown as { storeState: StoreState }).storeState,
  };
}

interface PageCounts {
  /** Collections that have pages of their own. */
  readonly collections: number;
  readonly pages: number;
  /** Pages that a collection refers to and the store lacks. */
  readonly missing: number;
  /** Pages in the store that belong to no collection. */
  readonly leaked: number;
}

/**
 * Corrupts pages in the store. The pages must not be in memory.
 * @param picks - Gets the place of each page in the index. @returns the number of all pages.
 */
export function corruptPages(node: StrongroomNode, disk: MemoryDisk, picks = (_: number) => true) {
  const { state } = partsOf(node);
  let pages = 0;
  new IndexCursor(state.index).walk(Number.POSITIVE_INFINITY, (words, at) => {
    const flags = words[at + wordFlags];
    if ((flags & (slotPlaced | slotTombstone | slotRoot)) !== slotPlaced) return false;
    if (!picks(pages++)) return false;
    const { path } = state.segment(words[at + wordSegment]);
    disk.rot(path, words[at + wordOffset] + frameHeaderBytes + sealedPutOverhead);
    return false;
  });
  return pages;
}

/**
 * Deletes expired keys and the pages of dropped collections without waiting for the node's timers,
 * flushes, and evicts all entries. If keys can still expire, the node's clock must be stopped.
 */
export async function reclaimAll(node: StrongroomNode): Promise<void> {
  const { databases, source } = partsOf(node);
  const fail = (event: string, detail: Error | string): never => {
    throw new Error(`${event}: ${detail}`);
  };
  const reclaimer = new PageReclaimer(databases, source, fail);
  const { dropped } = databases.resident;
  const { maintenance, flusher } = (node as unknown as { replica: Replica }).replica;
  await maintenance.deleteExpired();
  do {
    while (dropped.waiting > 0) reclaimer.step();
    // The flush may find more collections that were replaced.
    await node.engine.evictAll();
    // Meanwhile, the node's own reclaimer may have deleted pages and started another flush.
  } while (dropped.waiting + databases.resident.dirty.length + flusher.flushing.length > 0);
}

/** Call it directly after `reclaimAll`. */
export function countPages(node: StrongroomNode): PageCounts {
  const { databases, keys, source, state } = partsOf(node);
  const stored = new Set<string>();
  const roots: Buffer[] = [];
  new IndexCursor(state.index).walk(Number.POSITIVE_INFINITY, (words, at) => {
    const flags = words[at + wordFlags];
    const exists = (flags & (slotPlaced | slotTombstone)) === slotPlaced;
    if (!exists || !databases.isLive(words[at + wordKeyspace])) return false;
    const physical = Buffer.alloc(16);
    for (let n = 0; n < 4; n++) physical.writeUInt32BE(words[at + n], n * 4);
    if ((flags & slotRoot) === 0) stored.add(physical.toString("hex"));
    else if ((flags & slotCollection) !== 0) roots.push(physical);
    return false;
  });
  const pages = new ResidentPages(databases.resident);
  const wanted = new Set<string>();
  const physical = Buffer.alloc(16);
  for (const place of roots) {
    const record = source.loadPhysical(place, 0);
    if (record === null) continue;
    const { keyspace } = record;
    const root = Buffer.from(record.buffer.subarray(record.valueStart, record.valueEnd));
    const key = Buffer.alloc(collectionBytes + 6);
    root.copy(key, 0, collectionOffset);
    const listed = new DroppedPages(pages, keyspace, root);
    for (let page = listed.next(); page !== 0; page = listed.next()) {
      key.writeUIntBE(page, collectionBytes, 6);
      keys.root((keyspace | pageBit) >>> 0, key, 0, key.length, physical, 0);
      wanted.add(physical.toString("hex"));
    }
  }
  return {
    collections: roots.length,
    pages: stored.size,
    missing: [...wanted].filter((page) => !stored.has(page)).length,
    leaked: [...stored].filter((page) => !wanted.has(page)).length,
  };
}
