/**
 * Limits the waits of a leader that is stopping. Hazard: without a quorum, each step would use up
 * its own timeout, and no time would be left to flush the store.
 * @module
 */
import type { Clock, Scheduler } from "../../base/ports.ts";
import { withTimeout } from "../../base/timeout.ts";
import type { Proposer } from "./proposer.ts";

const pollMs = 250;
const silenceMsMax = 5000;

interface Leader {
  readonly node: { readonly clock: Clock; readonly scheduler: Scheduler };
  readonly cluster: { readonly isRenewed: boolean } | null;
  readonly proposer: Pick<Proposer, "oldestMs">;
}

/** Waits for the work, but gives up if the shared log stops confirming the lease or the writes. */
export async function whileLogResponds(leader: Leader, work: Promise<unknown>): Promise<void> {
  const { node, cluster, proposer } = leader;
  const ending = work.then(() => true);
  if (cluster === null) return void (await ending);
  const beganMs = node.clock.monotonicMs();
  while (!(await withTimeout(node.scheduler, pollMs, ending))) {
    const waitedMs = node.clock.monotonicMs() - Math.min(beganMs, proposer.oldestMs);
    if (!cluster.isRenewed || waitedMs > silenceMsMax) return;
  }
}
