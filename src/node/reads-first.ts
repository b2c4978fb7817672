/**
 * A start on a disk without any free space. Other files may have taken even the node's reserve, so
 * that neither the log nor the keyring file can be written. The node then serves reads, refuses all
 * writes, and completes its start as soon as there is space.
 * @module
 */
import type { Membership } from "../cluster/membership.ts";
import { startKeyMaintenance } from "../key-management/maintenance.ts";
import type { GroupRuntime } from "../replica/replica.ts";
import { prepareScripts } from "../replica/scripts.ts";

const pauseMs = 200;
/** Milliseconds between two periodic calls of a serving node. */
const tickMs = 100;

/** Starts the periodic work of a serving node. @returns A function that ends it. */
export function beginServing(runtime: GroupRuntime, membership: Membership | null): () => void {
  runtime.state = "serving";
  void prepareScripts(runtime);
  const keysTick = startKeyMaintenance(runtime);
  const timer = setInterval(() => {
    membership?.tick();
    runtime.tick();
    keysTick();
  }, tickMs);
  timer.unref();
  return () => clearInterval(timer);
}

/**
 * Waits for disk space, then runs `complete`, the rest of the start. Meanwhile the node refuses all
 * writes. An error halts the group.
 * @returns False if the node was stopped before.
 */
export async function completeLater(
  runtime: GroupRuntime,
  complete: () => Promise<void>,
): Promise<boolean> {
  const { space, node } = runtime;
  const stopped = (): boolean => runtime.state === "stopping";
  while (!stopped() && !space.allowsStart()) await node.scheduler.delay(pauseMs);
  if (stopped()) return false;
  try {
    await node.keyTurns.run(complete);
    space.started();
  } catch (error) {
    if (!stopped()) runtime.applier.halt(error as Error);
  }
  return !stopped();
}
