/**
 * Lets empty nodes create a new database. Hazard: after etcd has lost its data, an empty node
 * cannot tell that the database still exists on other nodes' disks. A database is therefore created
 * only when `--founders` empty nodes agree. If that is the size of the group, a single surviving
 * disk prevents the creation. See docs/design/recovery.md#recovering-a-group.
 * @module
 */

import type { Alarm } from "../../base/alarm.ts";
import { StrongroomError } from "../../base/errors.ts";
import type { Clock, Scheduler } from "../../base/ports.ts";
import type { ClusterParts } from "../../replica/api/peer-api.ts";
import type { GroupDirectory } from "../../storage/log/cluster-directory.ts";
import type { LogCondition, LogRecovery } from "../../storage/log/cluster-recovery.ts";
import { claimedDocument } from "../keyring/document.ts";
import { foundingObstacle } from "./directory-checks.ts";

interface FoundingDeps {
  readonly recovery: LogRecovery;
  readonly directory: GroupDirectory | null;
  readonly peerAddress: string;
  /**
   * The number of empty nodes that must agree to create the database (`--founders`). If undefined,
   * this node never creates a database.
   */
  readonly founders: number | undefined;
  /** The reason why this node must not create a database, or null if it may. */
  readonly objection: string | null;
  /**
   * Generates a new database's encryption keys, and returns the two values to write to etcd: the
   * list of those keys (the keyring document) and the first log entry.
   */
  readonly create: () => Promise<{ readonly document: Buffer; readonly entry: Buffer }>;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly alarm: Alarm;
  readonly stopping: () => boolean;
}

/** How long an empty node waits for the other nodes of a new cluster before it raises an alarm. */
const retryDeadlineMs = 3000;
/**
 * How often an empty node renews its offer in etcd to create the database: `first` until
 * `retryDeadlineMs` has passed, and `later` from then on.
 */
const pausesMs = { first: 50, later: 400 } as const;
/** How long another node's offer to create the database counts after it was last seen renewed. */
const offerValidMs = 2000;

/**
 * Counts the nodes that are offering to create the database. Only offers that are being renewed
 * count, because the offer of a dead process stays in etcd.
 */
class Offers {
  private readonly seen = new Map<string, { version: number; changedMs: number }>();

  count(offers: ReadonlyMap<string, number>, nowMs: number): number {
    for (const address of this.seen.keys()) if (!offers.has(address)) this.seen.delete(address);
    let count = 0;
    for (const [address, version] of offers) {
      const seen = this.seen.get(address) ?? { version, changedMs: Number.NEGATIVE_INFINITY };
      if (seen.version !== version) Object.assign(seen, { version, changedMs: nowMs });
      this.seen.set(address, seen);
      if (nowMs - seen.changedMs <= offerValidMs) count++;
    }
    return count;
  }
}

function obstacleIn({ isLost, hasEntries, hasMembers }: LogCondition): string | null {
  if (isLost)
    return "etcd has lost the log, or it is closed: run `strongroom cluster recover --nodes N`";
  if (hasMembers) return "nodes with data are running, but have not written their keys to etcd yet";
  return hasEntries ? "etcd has a log without its keys: start a node that has the data" : null;
}

/**
 * Waits until etcd has the group's keyring document (its list of encryption keys), which appears
 * when a node creates the database or a recovery completes. This node may be the one that creates
 * the database.
 * @returns the document, which has not been authenticated.
 * @throws NODE_STOPPING, LOG_UNREACHABLE, LOG_ACCESS_DENIED, and the errors of `create`.
 */
export async function awaitDocument(deps: FoundingDeps): Promise<Buffer> {
  const { recovery, clock, scheduler, alarm, stopping } = deps;
  const beganMs = clock.monotonicMs();
  const offers = new Offers();
  let reported: string | null = null;
  while (!stopping()) {
    const seen = await recovery.inspect();
    if (seen.document !== null) return seen.document;
    const obstacle = obstacleIn(seen) ?? deps.objection ?? (await tryToFound(deps, offers));
    const isLate = clock.monotonicMs() - beganMs > retryDeadlineMs;
    if (obstacle !== null && obstacle !== reported && (isLate || deps.founders === undefined)) {
      reported = obstacle;
      alarm("founding-waits", new StrongroomError("CLUSTER_NOT_FOUNDED", obstacle));
    }
    await scheduler.delay(isLate ? pausesMs.later : pausesMs.first);
  }
  throw new StrongroomError("NODE_STOPPING");
}

/**
 * Offers to create the database, and creates it if enough nodes agree.
 * @returns the reason for waiting, or null if the database may exist by now.
 */
async function tryToFound(deps: FoundingDeps, offers: Offers): Promise<string | null> {
  const { recovery, founders, clock } = deps;
  if (founders === undefined) return "this node was started without --founders";
  const offered = await recovery.offer(deps.peerAddress);
  if (offered === null) return null;
  const count = offers.count(offered, clock.monotonicMs());
  if (count < founders) return `${count} of ${founders} founders are running`;
  const obstacle = deps.directory && (await foundingObstacle(deps.directory));
  if (obstacle !== null) return obstacle;
  const { document, entry } = await deps.create();
  await recovery.found(document, entry);
  return null;
}

/**
 * Chooses the feature level of a new group, which is the version of its log formats and command
 * behavior. A group that is added to a cluster takes the level of the earlier groups, so that
 * commands behave alike in all groups and the operator can still downgrade. The highest of their
 * levels is used, up to `initialLevel`, because a removed group is never upgraded. The levels are
 * read from etcd without authentication, since a forgery could only select another level that this
 * version supports.
 * @param initialLevel - The level of a new cluster.
 * @param count - The number of groups with which the cluster was created.
 * @throws DIRECTORY_UNREACHABLE, LOG_UNREACHABLE, LOG_ACCESS_DENIED.
 */
export async function foundingLevel(
  { root: { place }, groups }: ClusterParts,
  initialLevel: number,
  count = 0,
): Promise<number> {
  if (groups === undefined) return initialLevel;
  let highest = 0;
  for (let group = 0; group < Math.max(count, groups.own); group++) {
    const bytes = group === groups.own ? null : await groups.keyring(group);
    const document = claimedDocument(bytes, { ...place, group });
    highest = Math.max(highest, document?.featureLevel ?? 0);
    if (highest >= initialLevel) return initialLevel;
  }
  return highest === 0 ? initialLevel : highest;
}
