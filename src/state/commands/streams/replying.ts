/**
 * Writes the reply of XREAD and XREADGROUP: the keys with their entries.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { idText } from "../../keyspace/streams/ids.ts";
import type { Stream } from "../../keyspace/streams/stream.ts";
import { part, writeEntryOf, writeRange } from "./writing.ts";

/** The entries of one key. */
export interface Found {
  readonly key: Buffer;
  readonly stream: Stream;
  /** Lowest id. */
  readonly start: Buffer;
  readonly count: number;
  /** Ids that were delivered before. Their entries may be deleted. Null: all from `start` on. */
  readonly history: readonly Buffer[] | null;
}

export function writeFound(found: readonly Found[], reply: Reply): void {
  if (reply.resp3) reply.map(found.length);
  else reply.array(found.length);
  for (const { key, stream, start, count, history } of found) {
    if (!reply.resp3) reply.array(2);
    reply.bulk(key);
    if (history === null) writeRange(stream, part(stream.range(start), count), reply);
    else writeHistory(stream, history, reply);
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
