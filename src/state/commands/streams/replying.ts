/**
 * Writes the reply of XREAD and XREADGROUP: the keys with their entries.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { idText } from "../../keyspace/streams/ids.ts";
import type { Stream } from "../../keyspace/streams/stream.ts";
import { part, writeEntryOf, writeRange } from "./writing.ts";

/** A pending entry that a read with CLAIM has claimed, and its previous state. */
export interface Claimed {
  readonly id: Buffer;
  readonly idleMs: number;
  readonly deliveries: bigint;
}

/** The entries of one key. */
export interface Found {
  readonly key: Buffer;
  readonly stream: Stream;
  /** Lowest id. */
  readonly start: Buffer;
  readonly count: number;
  /**
   * Previously delivered ids, whose entries may have been deleted. If null, all entries from
   * `start` onward.
   */
  readonly history: readonly Buffer[] | null;
  /** With CLAIM, the claimed entries, which precede those from `start` onward. */
  readonly claimed?: readonly Claimed[] | null;
}

export function writeFound(found: readonly Found[], reply: Reply): void {
  if (reply.resp3) reply.map(found.length);
  else reply.array(found.length);
  for (const { key, stream, start, count, history, claimed } of found) {
    if (!reply.resp3) reply.array(2);
    reply.bulk(key);
    if (history !== null) writeHistory(stream, history, reply);
    else if (!claimed) writeRange(stream, part(stream.range(start), count), reply);
    else {
      const fresh = stream.idsIn(part(stream.range(start), count));
      const all = [...claimed, ...fresh.map((id) => ({ id, idleMs: 0, deliveries: 0n }))];
      writeClaimed(stream, all, reply);
    }
  }
}

function writeClaimed(stream: Stream, all: readonly Claimed[], reply: Reply): void {
  reply.array(all.length);
  for (const { id, idleMs, deliveries } of all) {
    writeEntryOf(stream, id, reply, 2);
    reply.integer(idleMs);
    reply.integer(deliveries);
  }
}

function writeHistory(stream: Stream, ids: readonly Buffer[], reply: Reply): void {
  reply.array(ids.length);
  for (const id of ids) {
    if (writeEntryOf(stream, id, reply)) continue;
    reply.array(2);
    reply.bulkText(idText(id));
    reply.nilArray();
  }
}
