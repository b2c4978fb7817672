/**
 * Keeps a process from joining a group that runs with another protocol version. It writes no
 * liveness record, so that group never notices it. Only an authentic record is evidence, and a
 * killed process's record only delays the start.
 * @module
 */
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import { waitUntil } from "../../../../base/wait-until.ts";
import type { Observer } from "./observer.ts";
import { type GroupView, mixedVersions, silenceFactor } from "./view.ts";

interface GuardDeps {
  readonly view: GroupView;
  readonly observer: Observer;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
}

const pollMs = 100;

/**
 * Call before the first renewal.
 * @throws CLUSTER_VERSIONS_MIXED if another protocol version leads, or is the only one that runs.
 */
export async function requireSameProtocol(deps: GuardDeps): Promise<void> {
  const { view, observer } = deps;
  const running = () =>
    [...view.livenessRecords].filter(([, one]) => one.isIncompatible && view.isAlive(one));
  await observer.refresh();
  const leaseMs = Math.max(0, ...running().map(([, { validMs }]) => validMs));
  const endMs = view.runningMs() + 2 * silenceFactor * leaseMs;
  const isLed = (): boolean =>
    running().some(([name, { renewals }]) => name === view.leader.incarnation && renewals > 2);
  await waitUntil(deps, { pollMs }, async () => {
    // A broken watch would make a running process look dead.
    if (leaseMs > 0) await observer.refresh();
    return running().length === 0 || isLed() || view.runningMs() > endMs;
  });
  const others = running().map(([, record]) => record);
  if (isLed() || (others.length > 0 && !view.members.some(({ alive }) => alive)))
    throw mixedVersions(others);
}
