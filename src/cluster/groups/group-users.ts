/**
 * Finds and removes differences between the ACL users of the groups. Hazard: an ACL command changes
 * only the group (shard) that receives it, so a user who was deleted in one group can still log in
 * to the others.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { JobOptions } from "../../base/job.ts";
import type { UserDifference } from "../../replica/api/peer-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import type { Replica } from "../../replica/replica.ts";
import { defaultName, User } from "../../state/acl/user.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import { differences, usersPart } from "./slots/environment.ts";
import type { RemoteSide } from "./slots/group-calls.ts";

type Rules = readonly (readonly [name: string, rules: string])[];
type SideOf = (group: number) => Pick<RemoteSide, "environment">;

/**
 * The alarm about differing users is delayed, so that an operator has time to send the same ACL
 * command to each group.
 */
const checking: JobOptions = {
  everyMs: 10_000,
  backoff: 10_000,
  graceMs: 15_000,
  alarm: "users-differ",
};

const readCall = definePeerCall(
  "users.read",
  { idempotent: true },
  async ({ state, log, engine }: Replica): Promise<Rules> => {
    state.requireLeader();
    // Confirm with etcd that this node is still the leader, because a deposed leader could return a
    // user who has since been deleted.
    await log.barrier();
    engine.slots.requireSetup();
    return [...engine.users.storedRules];
  },
);

const replaceCall = definePeerCall(
  "users.replace",
  { idempotent: true },
  async ({ state, engine }: Replica, rules: Rules) => {
    state.requireLeader();
    await engine.users.replaceAll(new Map(rules)).catch((error) => {
      if (!(error instanceof CommandError)) throw error;
      throw new StrongroomError("USERS_NOT_COPIED", error.message);
    });
  },
);

export const groupUserCalls = [readCall, replaceCall];

/**
 * Compares this group's ACL users with those of the nearest lower-numbered group that has a leader.
 * Every group does the same, so the comparisons form a chain through all groups with a leader.
 * @returns USERS_DIFFER, or null if the users are equal or a group does not respond.
 */
export async function usersProblem({ own, all }: ClusterGroups, sideOf: SideOf) {
  const other = all.findLast(({ group, leader }) => group < own && leader !== null)?.group;
  if (other === undefined) return null;
  try {
    const [mine, theirs] = await Promise.all([own, other].map((one) => sideOf(one).environment()));
    if (!differences(mine, theirs).includes(usersPart)) return null;
    return new StrongroomError("USERS_DIFFER", `groups ${other} and ${own}`);
  } catch (error) {
    if (!isStrongroomError(error)) throw error;
    return null;
  }
}

export function addUsersCheck({ jobs }: Replica, groups: ClusterGroups, sideOf: SideOf): void {
  jobs.whileLeading("users-comparison", checking, async () => {
    const problem = await usersProblem(groups, sideOf);
    if (problem !== null) throw problem;
  });
}

function differencesOf(group: number, found: Rules, wanted: Rules): UserDifference[] {
  const before = new Map(found);
  const after = new Map(wanted);
  const names = [...new Set([...before.keys(), ...after.keys()])].sort();
  const changeOf = (user: string): UserDifference["change"] => {
    if (user === defaultName || before.has(user) === after.has(user)) return "changed";
    return after.has(user) ? "added" : "deleted";
  };
  return names
    .filter((user) => before.get(user) !== after.get(user))
    .map((user) => ({ group, user, change: changeOf(user) }));
}

function admitsAnyone(users: Rules): boolean {
  const rules = new Map(users).get(defaultName);
  if (rules === undefined) return true;
  const user = User.parse(defaultName, rules);
  return user?.enabled === true && user.nopass;
}

/** Replaces the ACL users of all other groups with those of group `source`. */
export async function syncUsers(
  peers: Peers,
  { all }: ClusterGroups,
  source: number,
  isDryRun: boolean,
): Promise<UserDifference[]> {
  if (!all.some(({ group }) => group === source))
    throw new StrongroomError("ADMIN_REQUEST_INVALID", `there is no group ${source}`);
  const wanted = await peers.atGroup(source, readCall);
  const changes: UserDifference[] = [];
  const failures: string[] = [];
  // If one group fails, continue with the rest, so that a deleted user loses access to as many
  // groups as possible.
  for (const { group } of all.filter((one) => one.group !== source)) {
    try {
      const present = await peers.atGroup(group, readCall);
      if (!isDryRun && admitsAnyone(wanted) && !admitsAnyone(present))
        throw new StrongroomError("USERS_SOURCE_OPEN", `from group ${source} to group ${group}`);
      const found = differencesOf(group, present, wanted);
      if (found.length > 0 && !isDryRun) await peers.atGroup(group, replaceCall, wanted);
      changes.push(...found);
    } catch (error) {
      if (!isStrongroomError(error) || isDryRun || error.code === "USERS_SOURCE_OPEN") throw error;
      failures.push(`group ${group}: ${error.message}`);
    }
  }
  if (failures.length > 0) throw new StrongroomError("USERS_NOT_COPIED", failures.join("; "));
  return changes;
}
