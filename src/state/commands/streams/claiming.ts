/**
 * Transfers pending entries to another consumer, for XCLAIM and XAUTOCLAIM.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Database } from "../../keyspace/api.ts";
import {
  type Consumer,
  type Group,
  noConsumer,
  oneMore,
  type Pending,
} from "../../keyspace/streams/groups.ts";
import { idText } from "../../keyspace/streams/ids.ts";
import type { Args } from "../args.ts";
import { consumerOf, endDelivery } from "./delivering.ts";
import { writeEntryOf } from "./writing.ts";

interface ClaimOptions {
  readonly minIdleMs: number;
  /** New delivery time of the entries. */
  readonly deliveredMs: number;
  /** Reply with ids only, and do not count a delivery. */
  readonly justIds: boolean;
}

/** An entry that XNACK has released satisfies any minimum idle time. */
export const isIdle = (
  { consumer, deliveredMs }: Pending,
  minIdleMs: number,
  nowMs: number,
): boolean => minIdleMs === 0 || consumer === noConsumer || nowMs - deliveredMs >= minIdleMs;

/**
 * The reply contains entries, unless JUSTID is given. Redis requires only write permission.
 * @param first - Index of the first argument that can be an option.
 */
export function claimFlags(args: Args, first: number, change: "update" | "delete"): string {
  for (let at = first; at < args.count; at++) if (args.is(at, "justid")) return `RW ${change}`;
  return `RW access ${change}`;
}

export class Claim {
  private readonly db: Database;
  private readonly key: Buffer;
  private readonly group: Group;
  private readonly options: ClaimOptions;
  private readonly consumer: Consumer;
  private readonly ids: Buffer[] = [];

  /** Creates the consumer if it does not exist. */
  constructor(db: Database, key: Buffer, group: Group, name: Buffer, options: ClaimOptions) {
    this.db = db;
    this.key = key;
    this.group = group;
    this.consumer = consumerOf(db, key, group, name);
    this.options = options;
  }

  /** Number of entries that were claimed. */
  get count(): number {
    return this.ids.length;
  }

  /**
   * Claims an entry, unless it was delivered too recently.
   * @param old - Null if it is not pending.
   * @param retryCount - New number of deliveries, or -1 to increment it.
   */
  take(id: Buffer, old: Pending | null, retryCount = -1n): void {
    const { db, group } = this;
    const { minIdleMs, deliveredMs, justIds } = this.options;
    if (old !== null && !isIdle(old, minIdleMs, db.nowMs)) return;
    const counted = old?.deliveries ?? 1n;
    const deliveries = retryCount >= 0n ? retryCount : justIds ? counted : oneMore(counted);
    group.setPending(id, { consumer: this.consumer.number, deliveredMs, deliveries }, old);
    this.ids.push(id);
  }

  /** Saves the group, and writes the entries that were claimed. */
  finish(reply: Reply): void {
    if (this.ids.length > 0) endDelivery(this.db, this.key, this.group, this.consumer);
    reply.array(this.ids.length);
    for (const id of this.ids)
      if (this.options.justIds) reply.bulkText(idText(id));
      else writeEntryOf(this.group.stream, id, reply);
  }
}
