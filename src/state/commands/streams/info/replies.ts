/**
 * Code shared by the subcommands of XINFO.
 * @module
 */

import type { Reply } from "../../../../resp/reply.ts";
import type { Group } from "../../../keyspace/streams/groups.ts";
import { idText } from "../../../keyspace/streams/ids.ts";
import { ReadCounter } from "../../../keyspace/streams/reads.ts";

export function writeNumber(name: string, value: number | bigint | null, reply: Reply): void {
  reply.bulkText(name);
  if (value === null) reply.nil();
  else reply.integer(value);
}

export function writeId(name: string, id: Buffer, reply: Reply): void {
  reply.bulkText(name);
  reply.bulkText(idText(id));
}

export function writeName(name: Buffer, reply: Reply): void {
  reply.bulkText("name");
  reply.bulk(name);
}

/** Writes how far a group has read: entries-read and lag. */
export function writeProgress(group: Group, reply: Reply): void {
  writeNumber("entries-read", group.hasUnknownReads ? null : group.entriesRead, reply);
  writeNumber("lag", new ReadCounter(group.stream).lag(group), reply);
}
