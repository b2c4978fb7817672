/**
 * Gives pending entries to another consumer, for XCLAIM and XAUTOCLAIM.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import type { Consumer, Group, Pending } from "../../keyspace/streams/groups.ts";
import { idText } from "../../keyspace/streams/ids.ts";
import { consumerOf } from "./delivering.ts";
import { writeEntryOf } from "./writing.ts";

interface ClaimOptions {
  readonly minIdleMs: number;
  /** New delivery time of the entries. */
  readonly deliveredMs: number;
  /** Reply with ids only, and do not count a delivery. */
  readonly justIds: boolean;
}

export class Claim {
  private readonly db: Database;
  private readonly key: Buffer;
  private readonly group: Group;
  private readonly name: Buffer;
  private readonly options: ClaimOptions;
  /** Null until the first entry is taken, which may create it. */
  private consumer: Consumer | null = null;
  private readonly ids: Buffer[] = [];

  constructor(db: Database, key: Buffer, group: Group, name: Buffer, options: ClaimOptions) {
    this.db = db;
    this.key = key;
    this.group = group;
    this.name = name;
    this.options = options;
  }

  /** Number of entries that were taken. */
  get count(): number {
    return this.ids.length;
  }

  /**
   * Takes an entry, unless it was delivered too recently.
   * @param old - Null if it is not pending.
   * @param retryCount - New number of deliveries; -1: one more.
   */
  take(id: Buffer, old: Pending | null, retryCount = -1n): void {
    const { db, group, key } = this;
    const { minIdleMs, deliveredMs, justIds } = this.options;
    if (old !== null && minIdleMs > 0 && db.nowMs - old.deliveredMs < minIdleMs) return;
    this.consumer ??= consumerOf(db, key, group, this.name);
    const counted = (old?.deliveries ?? 1n) + (justIds ? 0n : 1n);
    const deliveries = retryCount >= 0n ? retryCount : BigInt.asIntN(64, counted);
    group.setPending(id, { consumer: this.consumer.number, deliveredMs, deliveries }, old);
    this.ids.push(id);
  }

  write(reply: Reply): void {
    reply.array(this.ids.length);
    for (const id of this.ids)
      if (this.options.justIds) reply.bulkText(idText(id));
      else writeEntryOf(this.group.stream, id, reply);
  }
}
