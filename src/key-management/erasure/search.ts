/**
 * Finds and deletes the keys that match the prefixes of erasures. The store indexes keys only by
 * hash, so the leader reads every name, in short slices between which it serves clients. Each write
 * contains a bounded number of keys and the cursor. All replicas keep keys in the same order, so a
 * new leader can resume at the cursor.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { readInternalLocally } from "../../replica/api/call.ts";
import { scanPage } from "../../replica/read/complete-scan.ts";
import type { SearchRow } from "../../replica/shared/erasure-rows.ts";
import { queueKeyName } from "../../state/acl/queue-actions.ts";
import { Catalog } from "../../state/commands/queues/catalog.ts";
import { dropQueue } from "../../state/commands/queues/drop.ts";
import {
  type ErasedLink,
  erasedKeys,
  erasedKeysArgs,
  erasedLinks,
  erasedLinksArgs,
} from "../../state/commands/server/erasure.ts";
import type { Database } from "../../state/keyspace/api.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { linksAmong } from "./links.ts";
import { PrefixMatcher } from "./marks.ts";
import { heldSlots } from "./slots.ts";
import { changeRows, write } from "./writes.ts";

/** The maximum number of erasures in one search. Each write repeats their ids. */
export const searchedMax = 100;
const stepQueuesMax = 512;
/** The maximum duration of a slice, and the time that clients get between two slices. */
const partMsMax = 4;
const pauseMs = 1;
/** The keys found so far and the cursor are written when one of these limits is reached. */
const writeKeysMax = 500;
const writeBytesMax = 256 << 10;
const writeMsMax = 2000;

/** Records a search for these erasures. */
export function beginSearch(replica: ErasureReplica, ids: readonly string[]): Promise<boolean> {
  assert(ids.length > 0 && ids.length <= searchedMax, "a search for no or too many erasures");
  const found = Object.fromEntries(ids.map((id) => [id, 0]));
  const search = { found, keyspaces: [...replica.databases.ids], cursor: "0" };
  return changeRows(replica, replica.erasures.step("search", "", null, search));
}

/** The fraction of names that a search has read, from 0 to 1. Databases are weighted by size. */
export function searchedShare({ store, databases }: ErasureReplica, search: SearchRow): number {
  const [first, ...later] = search.keyspaces.map((id) => store.count(id));
  const sum = (counts: readonly number[]): number => counts.reduce((all, one) => all + one, 0);
  const all = sum(Array.from(databases.ids, (id) => store.count(id)));
  const left = (first ?? 0) * (1 - Number(search.cursor) / 2 ** 32) + sum(later);
  return all === 0 ? 0 : Math.max(0, 1 - left / all);
}

/** The keys that were found in one keyspace since the last write. */
class Matches {
  readonly keys: Buffer[] = [];
  readonly links: ErasedLink[] = [];
  readonly found: Record<string, number>;
  /** Null at the end of the keyspace. */
  cursor: bigint | null;
  private bytes = 0;

  constructor({ found, cursor }: SearchRow) {
    this.found = { ...found };
    this.cursor = BigInt(cursor);
  }

  get isComplete(): boolean {
    const count = this.keys.length + this.links.length;
    return this.cursor === null || count >= writeKeysMax || this.bytes >= writeBytesMax;
  }

  addLink(link: ErasedLink): void {
    this.links.push(link);
    this.bytes += link[0].length + link[1].length;
  }

  add(key: Buffer, ids: ReadonlySet<string>): void {
    this.keys.push(key);
    this.bytes += key.length;
    for (const id of ids) this.found[id]++;
  }
}

/** @throws STORE_RECORD_DAMAGED, because a corrupted record may belong to any key. */
async function readPart(
  replica: ErasureReplica,
  matcher: PrefixMatcher,
  keyspaceId: number,
  to: Matches,
): Promise<void> {
  const { clock } = replica.node;
  const endMs = clock.monotonicMs() + partMsMax;
  while (to.cursor !== null && !to.isComplete) {
    const page = await scanPage(replica, keyspaceId, to.cursor);
    to.cursor = page.cursor === 0n ? null : page.cursor;
    const kept: Buffer[] = [];
    for (const key of page.keys) {
      const ids = matcher.match(key);
      if (ids === null) kept.push(key);
      else to.add(key, ids);
    }
    for (const link of await linksAmong(replica, keyspaceId, kept))
      if (matcher.match(link[1]) !== null) to.addLink(link);
    if (clock.monotonicMs() >= endMs) return;
  }
}

/** Keeps reading until a write is due. @returns the keys, and the row after their deletion. */
async function findKeys(replica: ErasureReplica, matcher: PrefixMatcher, search: SearchRow) {
  const { clock, scheduler } = replica.node;
  const matches = new Matches(search);
  const endMs = clock.monotonicMs() + writeMsMax;
  for (;;) {
    await readPart(replica, matcher, search.keyspaces[0], matches);
    if (matches.isComplete || clock.monotonicMs() >= endMs) break;
    await scheduler.delay(pauseMs);
  }
  const { keys, links, found, cursor } = matches;
  const keyspaces = search.keyspaces.slice(cursor === null ? 1 : 0);
  return { keys, links, next: { found, keyspaces, cursor: String(cursor ?? 0) } };
}

/** Deletes the queues whose key matches a prefix. @returns `found` with these queues added. */
async function dropQueues(
  replica: ErasureReplica,
  matcher: PrefixMatcher,
  before: SearchRow["found"],
) {
  const found = { ...before };
  for (let after = ""; replica.hasQueues; await replica.node.scheduler.delay(pauseMs)) {
    replica.state.requireLeader();
    const read = (db: Database) => new Catalog(db).list(after, stepQueuesMax);
    const page = await readInternalLocally(replica.engine, read);
    if (page.length === 0) break;
    for (const { name } of page) {
      after = name;
      const ids = matcher.match(Buffer.from(queueKeyName(name), "latin1"));
      if (ids === null || !(await write(replica, dropQueue.spec, dropQueue.args(name, {}))))
        continue;
      for (const id of ids) found[id]++;
    }
  }
  return found;
}

/**
 * Resumes the recorded search until it finishes, or until another leader has taken it over.
 * @param progressed - Called after each write.
 * @throws the same errors as `requireLeader`; STORE_RECORD_DAMAGED; the error for a refused write.
 */
export async function continueSearch(
  replica: ErasureReplica,
  from: SearchRow,
  progressed: () => void,
): Promise<void> {
  const { erasures, node } = replica;
  const marks = [...erasures.all("marks")].filter(([id]) => id in from.found);
  using matcher = new PrefixMatcher(node.primitives, marks);
  let written = from;
  let search = from;
  while (search.keyspaces.length > 0 && marks.length > 0) {
    const { keys, links, next } = await findKeys(replica, matcher, search);
    const [keyspaceId] = search.keyspaces;
    search = next;
    if (links.length > 0) await write(replica, erasedLinks, erasedLinksArgs(keyspaceId, links));
    // Most databases are empty.
    if (keys.length === 0 && next.cursor === "0") continue;
    const row = erasures.step("search", "", written, next);
    if (!(await write(replica, erasedKeys, erasedKeysArgs({ row, keyspaceId, keys })))) return;
    written = next;
    progressed();
  }
  const found = await dropQueues(replica, matcher, search.found);
  const index = replica.machine.appliedIndex;
  const slots = heldSlots(replica);
  const ends = Object.entries(found).map(([id, keys]) => {
    const row = erasures.get("erasure", id);
    assert(row !== null, "a search for an unknown erasure");
    return erasures.step("erasure", id, row, { ...row, state: "confirming", keys, slots, index });
  });
  await changeRows(replica, erasures.step("search", "", written, null), ...ends);
}
