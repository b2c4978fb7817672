/**
 * Copies the cluster's users, functions and settings to a new group. Without this copy, the group
 * would take its password from its configuration file, although the cluster may have revoked that
 * password. A client with the revoked password could then reach the other groups, because searches
 * and pub/sub messages are forwarded to all groups.
 *
 * - Every group except group 0 is *pending* from its creation until its log records that the copy
 *   is complete (`GroupSlots.awaitsSetup`). The nodes of a pending group do not admit clients.
 * - The new group's leader compares its group with an existing group (the source), writes the
 *   differences to its log, and compares again. The copy ends only when a comparison finds no
 *   difference, so after a failover, the next leader can simply start over.
 * - The source must be a group that owns hash slots and is not pending itself. A removed group is
 *   therefore never a source, and in a new cluster, everything is copied from group 0.
 *
 * See docs/design/groups.md#groups-and-slots.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import type { JobOptions } from "../../base/job.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import { writeRows } from "../../replica/propose/own-write.ts";
import type { Replica } from "../../replica/replica.ts";
import { userRules } from "../../state/commands/server/user-rules.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { ClusterGroups } from "../../storage/log/cluster-groups.ts";
import { type Environment, functionCommand, readEnvironment } from "./slots/environment.ts";

/** The grace period avoids an alarm when the groups of a new cluster start a few seconds apart. */
const copying: JobOptions = { backoff: 200, graceMs: 10_000, alarm: "group-setup-waits" };
/** The maximum number of ACL users copied in one log entry, which keeps the entries small. */
const entryRowsMax = 100;

const pending = (why: string): StrongroomError => new StrongroomError("GROUP_SETUP_PENDING", why);

export const setupCall = definePeerCall(
  "group-setup",
  { idempotent: true },
  async (replica: Replica): Promise<Environment> => {
    const { engine, node } = replica;
    replica.state.requireLeader();
    if (engine.slots.awaitsSetup) throw pending("it is new as well");
    if (node.cluster?.isConfigured?.() === false || !engine.users.isStored)
      throw pending("its leader has not stored the users from its configuration yet");
    const environment = await readEnvironment(replica);
    if (engine.slots.table?.includes(1) === false) throw pending("it owns no slots");
    return environment;
  },
);

/**
 * Reads the users, functions and settings from the first group in `sources` that can provide them.
 * @throws GROUP_SETUP_PENDING, with each group's reason for refusing.
 */
async function readSource({ node }: Replica, sources: readonly number[], signal: AbortSignal) {
  const refusals: string[] = [];
  for (const group of sources) {
    try {
      return await node.peers.atGroup(group, setupCall, undefined, { signal });
    } catch (error) {
      if (!isStrongroomError(error) || signal.aborted) throw error;
      const why = error.code === "GROUP_SETUP_PENDING" ? error.detail : error.message;
      refusals.push(`group ${group}: ${why}`);
    }
  }
  throw pending(refusals.join("; "));
}

/** Returns the writes that make this group's users, functions and settings equal to `wanted`. */
function writesFor(replica: Replica, own: Environment, wanted: Environment, signal: AbortSignal) {
  const writes: (() => Promise<unknown>)[] = [];
  if (JSON.stringify(own.limits) !== JSON.stringify(wanted.limits))
    writes.push(() => replica.engine.sharedSettings.set(new Map(wanted.limits)));
  if (JSON.stringify(own.libraries) !== JSON.stringify(wanted.libraries)) {
    const options = { check: () => signal.throwIfAborted() };
    const loads = wanted.libraries.map((source) => ["load", source]);
    for (const words of [["flush"], ...loads])
      writes.push(() => functionCommand(replica, words, options));
  }
  const before = new Map(own.rows);
  const after = new Map(wanted.rows);
  const changes = [...new Set([...before.keys(), ...after.keys()])]
    .map((name) => ({ name, from: before.get(name) ?? "", to: after.get(name) ?? "" }))
    .filter(({ from, to }) => from !== to);
  for (let at = 0; at < changes.length; at += entryRowsMax)
    writes.push(() => writeRows(replica.proposer, userRules, changes.slice(at, at + entryRowsMax)));
  return writes;
}

/**
 * Compares this new group's users, functions and settings with those of an existing group, and
 * writes the differences. If there are none, it records that the new group's setup is complete.
 */
async function copyOnce(replica: Replica, sources: readonly number[]): Promise<void> {
  const { slots } = replica.engine;
  // Stop when this node is deposed, because the next leader may finish the copy, and a late write
  // from here could then undo newer changes.
  const signal = replica.state.leadership;
  await slots.claim();
  const own = await readEnvironment(replica);
  const writes = writesFor(replica, own, await readSource(replica, sources, signal), signal);
  for (const write of writes.length > 0 ? writes : [() => slots.endSetup()]) {
    signal.throwIfAborted();
    await write();
  }
}

/**
 * Adds the background job that copies users, functions and settings to a new group. Only the leader
 * copies, but followers run the job too, so that they can report why they do not admit clients yet.
 * Call this once the node has joined its group.
 */
export function addSetupJob(replica: Replica, groups: ClusterGroups): void {
  const { jobs, engine, state } = replica;
  const isDue = (): boolean => engine.slots.awaitsSetup;
  jobs.whileServing("group-setup", { ...copying, isDue }, async () => {
    const sources = groups.all
      .filter(({ group, slots }) => group !== groups.own && slots.includes(1))
      .map(({ group }) => group);
    if (sources.length === 0) throw pending("the directory etcd shows no other group with slots");
    if (!state.isRegisteredLeader)
      throw pending("this group's leader makes the copy, so see its log");
    await copyOnce(replica, sources).catch((error) => {
      throw error instanceof CommandError ? pending(error.message) : error;
    });
  });
}
