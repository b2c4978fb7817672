/**
 * Handles startup on a completely full disk. Other files may have consumed even the node's reserve,
 * so that neither the log nor the keyring file can be written. The node then serves reads, refuses
 * all writes, and completes its startup as soon as there is space.
 * @module
 */

import type { Replica } from "../replica/replica.ts";
import { watchWork } from "./watched-work.ts";

const pauseMs = 200;

/**
 * Waits for disk space, then runs `complete`, the rest of the startup. Until then the node refuses
 * all writes. An error halts the group.
 * @returns false if the node was stopped first.
 */
export async function completeLater(
  replica: Replica,
  complete: () => Promise<void>,
): Promise<boolean> {
  const { space, node } = replica;
  const stopped = (): boolean => replica.state.isStopping;
  const unwatch = watchWork(node);
  while (!stopped() && !space.allowsStart()) await node.scheduler.delay(pauseMs);
  unwatch();
  if (stopped()) return false;
  try {
    await node.keyTurns.run(complete);
    space.started();
  } catch (error) {
    if (!stopped()) replica.applier.halt(error as Error);
  }
  return !stopped();
}
