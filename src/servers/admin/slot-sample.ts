/**
 * Estimates the number of keys in each slot range. No index records the keys' slots, but a scan
 * returns keys in the order of a keyed hash, so its first results are a fair sample.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { StrongroomError } from "../../base/errors.ts";
import { slotCount } from "../../base/slots.ts";
import { Args } from "../../state/commands/args.ts";
import { look } from "../../state/commands/look.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { AdminBackend } from "./backend.ts";

const rangeSlots = 64;
/** Index slots per step. Each may require a disk read, during which clients wait. */
const stepSlots = 64;
/** The longer the sampling takes, the fewer keys are required. */
const enough = [
  { keys: 16_384, afterMs: 0 },
  { keys: 4096, afterMs: 100 },
  { keys: 0, afterMs: 1000 },
];
/** Clients are served between the batches. */
const turnMsMax = 2;

export async function sampleSlots(backend: AdminBackend) {
  const counts = new Array<number>(slotCount / rangeSlots).fill(0);
  let cursor = 0n;
  let sampled = 0;
  let total = 0;
  let workMs = 0;
  const turn = look(({ keyspace: { directory } }) => {
    if (cursor === 0n) total = directory.count(0);
    const beganMs = performance.now();
    do {
      const page = directory.scan(0, cursor, stepSlots);
      for (const key of page.keys) counts[Math.floor(slotOf(key) / rangeSlots)]++;
      sampled += page.keys.length;
      cursor = page.cursor;
    } while (cursor !== 0n && performance.now() - beganMs < turnMsMax);
    workMs += performance.now() - beganMs;
  });
  do {
    const before = workMs;
    await delay(turnMsMax);
    if (!backend.engine.hasCaughtUp) throw new StrongroomError("CLUSTER_NOT_JOINED");
    backend.engine.read(turn, 0, new Args(), discardReply);
    // The engine has converted an error into a reply.
    if (workMs === before) break;
  } while (
    cursor !== 0n &&
    !enough.some(({ keys, afterMs }) => sampled >= keys && workMs >= afterMs)
  );
  const isExact = cursor === 0n;
  const scale = isExact ? 1 : total / Math.max(1, sampled);
  return { keys: counts.map((count) => Math.round(count * scale)), isExact };
}
