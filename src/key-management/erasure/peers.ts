/**
 * The calls of an erasure to the nodes of its group, and to the leaders of the other groups. A
 * single node is the only member of the only group.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { Replica } from "../../replica/replica.ts";
import { readGroupList } from "../../state/keyspace/slots/group-list.ts";
import { liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import { requireAllRunning } from "../members.ts";

/** A function that a node runs for itself or for another one. Its arguments and result are JSON. */
export type Call<Args extends unknown[], Result> = {
  readonly name: string;
  readonly run: (replica: Replica, ...args: Args) => Promise<Result>;
};

/** The names of these calls in `PeerCalls.keys` begin with this text. */
const callPrefix = "erasure.";

export function defineCall<Args extends unknown[], Result>(
  name: string,
  run: Call<Args, Result>["run"],
): Call<Args, Result> {
  return { name: callPrefix + name, run };
}

/** @throws NODE_STOPPING, or the reason why the node does not apply the log. */
export function requireServing(replica: Replica): void {
  replica.state.requireHealthy();
}

/** @throws NODE_NOT_LEADER, and as `requireServing`. */
export function requireLeader(replica: Replica): void {
  replica.state.requireLeader();
}

export const ownGroup = ({ node }: Replica): number => node.cluster?.groups?.own ?? 0;

/** The numbers of all groups, in order. A group that the log lists counts even if etcd hides it. */
export function allGroups(replica: Replica): number[] {
  const shown = replica.node.cluster?.groups?.all.map(({ group }) => group);
  if (shown === undefined) return [ownGroup(replica)];
  const all = new Set([ownGroup(replica), ...shown]);
  for (const [group, { removed }] of readGroupList(replica.engine.slots.rows))
    if (!removed) all.add(group);
  return [...all].sort((one, other) => one - other);
}

async function send<Args extends unknown[], Result>(
  { node }: Replica,
  to: { readonly member: Member; readonly group?: number },
  { name }: Call<Args, Result>,
  args: Args,
): Promise<Result> {
  return (await node.cluster?.peers.to(to.member, to.group).keys(name, args)) as Result;
}

function blockedAt(place: string): (error: unknown) => never {
  return (error) => {
    if (!isStrongroomError(error)) throw error;
    const reason = error.code === "ERASE_BLOCKED" ? error.detail : error.message;
    throw new StrongroomError("ERASE_BLOCKED", `${place}: ${reason}`, { cause: error });
  };
}

/**
 * Runs a call on every node of this group.
 * @throws KEY_NODE_DOWN; ERASE_BLOCKED with the node that has failed.
 */
export async function atEveryNode<Args extends unknown[], Result>(
  replica: Replica,
  call: Call<Args, Result>,
  ...args: Args
): Promise<Result[]> {
  const { cluster, node } = replica;
  await requireAllRunning(replica);
  const others = (cluster === null ? [] : liveOthers(cluster)).map((member) =>
    send(replica, { member }, call, args).catch(blockedAt(`node ${member.nodeId}`)),
  );
  const own = call.run(replica, ...args).catch(blockedAt(`node ${node.identity.id}`));
  return Promise.all([own, ...others]);
}

/** Runs a call on the leader of each other group. @throws ERASE_BLOCKED with the group. */
export async function atOtherGroups<Args extends unknown[], Result>(
  replica: Replica,
  call: Call<Args, Result>,
  ...args: Args
): Promise<Result[]> {
  const groups = replica.node.cluster?.groups;
  if (groups === undefined) return [];
  await groups.refresh();
  // The list has this group, too, as soon as the node has met the groups.
  if (groups.all.length === 0) throw new StrongroomError("CLUSTER_NOT_JOINED");
  const ask = async (group: number, member: Member | null): Promise<Result> => {
    if (member === null) throw new StrongroomError("CLUSTER_NO_LEADER");
    return send(replica, { member, group }, call, args);
  };
  const leaderOf = (group: number) => groups.all.find((one) => one.group === group)?.leader ?? null;
  const others = allGroups(replica).filter((group) => group !== groups.own);
  return Promise.all(
    others.map((group) => ask(group, leaderOf(group)).catch(blockedAt(`group ${group}`))),
  );
}

/** A new leader usually takes over within 3 s. */
const attemptsMax = 50;
const pauseMs = 100;

/** Runs a call on the leader of this group. It must be safe to repeat. */
export async function atLeader<Args extends unknown[], Result>(
  present: () => Replica,
  call: Call<Args, Result>,
  ...args: Args
): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    const replica = present();
    try {
      if (replica.state.notLeader === null) return await call.run(replica, ...args);
      const member = replica.cluster?.leader ?? null;
      if (member === null || member.nodeId === replica.node.identity.id)
        throw new StrongroomError("CLUSTER_NO_LEADER");
      return await send(replica, { member }, call, args);
    } catch (error) {
      const passing = ["CLUSTER_NO_LEADER", "NODE_NOT_LEADER", "PEER_UNREACHABLE"] as const;
      const passes = isStrongroomError(error, ...passing, "NODE_STOPPING");
      if (!passes || attempt === attemptsMax || replica.cluster === null) throw error;
      await replica.node.scheduler.delay(pauseMs);
    }
  }
}
