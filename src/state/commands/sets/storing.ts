/**
 * Code shared by SINTERSTORE, SUNIONSTORE and SDIFFSTORE. The destination may be one of the
 * sources.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Args } from "../args.ts";
import type { CommandContext, KeyPreload, KeySpec } from "../command.ts";
import { countingHits } from "../counted.ts";
import { keysFrom } from "../key-args.ts";
import { isInteger } from "./elements.ts";
import { intersection, type Operation, setsAt } from "./operations.ts";

export interface Storing {
  readonly target: Buffer;
  readonly sources: readonly Buffer[];
}

export const sourceKeys: KeySpec = { flags: "RO access", keys: { first: 2, last: -1, step: 1 } };

export function parseStoring(args: Args): Storing {
  return { target: args.bytes(0), sources: keysFrom(args, 1) };
}

export interface StoringCommand {
  readonly operation: Operation;
  /** The keyspace event. */
  readonly event: string;
}

export function preloadStoring(
  { db }: CommandContext,
  { target, sources }: Storing,
  needs: KeyPreload,
): void {
  for (const source of sources) needs.read(db, source);
  needs.deletes(db, target);
}

/** Replaces the destination with the result. An empty result deletes it. */
export function storeResult(
  { keyspace, db }: CommandContext,
  { target, sources }: Storing,
  { operation, event }: StoringCommand,
  reply: Reply,
): void {
  const { budget } = db;
  const sets = countingHits(keyspace, () => setsAt(db, sources));
  const members = budget.reading(() => operation(db, sets));
  db.reserve(target, members.sizeIn(1));
  const replaced = db.delete(target);
  if (members.length > 0) {
    const set = db.set(target);
    // An intersection keeps the order of its smallest source.
    if (operation === intersection && members.starts.some((_, n) => !isInteger(members.at(n))))
      set.beginAdds(1, true);
    set.fill(members);
    db.notify("s", event, target);
  } else if (replaced) db.notify("g", "del", target);
  reply.integer(members.length);
}
