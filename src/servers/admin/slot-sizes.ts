/**
 * Measures the bytes in each hash slot, for `cluster balance --by bytes`. It visits every key,
 * because a sample would miss the few large values that usually cause an imbalance. The caller
 * keeps the cursor, so an interrupted measurement leaves nothing behind on the node.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
import { slotCount } from "../../base/slots.ts";
import type { Engine } from "../../replica/api/engine-api.ts";
import { Args } from "../../state/commands/args.ts";
import { look } from "../../state/commands/look.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { discardReply } from "../../state/machine/discard.ts";

/** Index slots per step. Each may require a disk read, during which clients wait. */
const stepSlots = 32;
/** Clients are served between the batches, for at least as long as a batch takes. */
const batchMs = 2;
/** The batches of one call, which then takes about a second. */
const batchesPerCall = 200;
/** Scan cursors are spread evenly below this number. */
const cursorEnd = 2 ** 32;

interface SlotSizes {
  /** By slot: the sum of MEMORY USAGE over the keys that this call has visited. */
  readonly bytes: number[];
  /** Where the next call continues; 0 at the end. */
  readonly cursor: number;
  /** The fraction of the keys that all calls so far have visited. */
  readonly share: number;
}

/**
 * Measures the next part of database 0.
 * @param from - 0, or the cursor of the previous call.
 * @throws CLUSTER_NOT_JOINED, and the errors of `Engine.read`.
 */
export async function measureSlots(
  backend: { readonly engine: Pick<Engine, "read" | "hasCaughtUp"> },
  from: number,
  batchesMax = batchesPerCall,
): Promise<SlotSizes> {
  const bytes = new Array<number>(slotCount).fill(0);
  let cursor = BigInt(from);
  const batch = look(({ keyspace, db }) => {
    const beganMs = performance.now();
    do {
      const page = keyspace.directory.scan(db.number, cursor, stepSlots);
      for (const key of page.keys) bytes[slotOf(key)] += Math.max(0, db.memoryBytes(key));
      cursor = page.cursor;
    } while (cursor !== 0n && performance.now() - beganMs < batchMs);
  });
  for (let left = batchesMax; left > 0; left--) {
    await delay(batchMs);
    if (!backend.engine.hasCaughtUp) throw new StrongroomError("CLUSTER_NOT_JOINED");
    backend.engine.read(batch, 0, new Args(), discardReply);
    if (cursor === 0n) break;
  }
  return { bytes, cursor: Number(cursor), share: cursor === 0n ? 1 : Number(cursor) / cursorEnd };
}
