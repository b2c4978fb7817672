/**
 * An operator's commands. They are issued at any moment and on any node, even while others are
 * running. A command may fail with a coded error, but must not harm the data.
 * @module
 */

import { isStrongroomError, StrongroomError } from "../../src/base/errors.ts";
import type { StrongroomNode } from "../../src/node/open.ts";
import type { RecoveryProgress, RecoveryRequest } from "../../src/replica/api/recovery-api.ts";
import { closeEtcdLogs } from "../../src/storage/log/etcd/close.ts";
import { type Cluster, etcdRoot, type Group } from "./cluster.ts";
import type { Machine } from "./machine.ts";
import { newestLevel } from "./machine.ts";
import { Actor, Finding, NoAnswer } from "./world.ts";

/** Does something to a machine, its group or the cluster. */
export type Action = (machine: Machine, cluster: Cluster) => unknown;

const retryDeadlineMs = 20_000;
const pollMs = 400;

/** @returns undefined if the command has failed. */
export async function command<T>(
  machine: Machine,
  name: string,
  run: (node: StrongroomNode) => Promise<T> | undefined,
): Promise<T | undefined> {
  const { process, node, group } = machine;
  if (process === null || node === null) return undefined;
  try {
    const result = await group.cluster.world.ask(process, async () => run(node), retryDeadlineMs);
    group.cluster.count(`${name} done`);
    return result;
  } catch (error) {
    if (!(error instanceof StrongroomError || error instanceof NoAnswer)) throw error;
    machine.note(`${name} failed: ${error.message.slice(0, 160)}`);
    return undefined;
  }
}

/** `cluster close`. @returns false if etcd did not answer. */
export async function closeLogs(cluster: Cluster, only: Group | null): Promise<boolean> {
  const { world, groups } = cluster;
  const etcd = only?.home ?? cluster.etcd;
  const actor = new Actor("operator");
  const place = { servers: etcd.serversOf(actor), root: etcdRoot, count: groups.length };
  for (const group of only === null ? groups : [only]) group.mayNeedRecovery = true;
  const close = () => closeEtcdLogs({ ...world.portsOf(actor), ...place }, only?.number ?? null);
  const isClosed = await world.ask(actor, close, retryDeadlineMs).then(Boolean, () => false);
  actor.kill();
  return isClosed;
}

/** A group without a leader cannot withdraw migrated slots, so the operator does. */
function withdrawClaims({ groups, etcd }: Cluster): void {
  for (const { number, leaders } of groups)
    if (leaders.length === 0) etcd.store.write(`${etcdRoot}/slots/${number}`, null);
}

/** `cluster recover`, for as long as `goesOn` holds. @returns its last phase. */
export async function recover(
  machine: Machine,
  choice: Omit<RecoveryRequest, "id">,
  goesOn: () => boolean,
): Promise<RecoveryProgress["phase"] | undefined> {
  const { cluster } = machine.group;
  const request = { id: cluster.requestId(), ...choice, ignoresBackup: false, acceptsOlder: false };
  // The operator gives up the newer writes of the backup, once he has been told of them.
  const step = async (node: StrongroomNode): Promise<RecoveryProgress | undefined> => {
    const view = node.cluster;
    try {
      return await view?.recover(request);
    } catch (error) {
      if (isStrongroomError(error, "RECOVERY_SLOTS_DIFFER") && !cluster.isFaulty)
        withdrawClaims(cluster);
      if (isStrongroomError(error, "RECOVERY_STORES_BEHIND")) {
        if (cluster.lossMs < 0 && !machine.group.mayFork)
          throw new Finding("needless refusal", error.message);
        request.acceptsOlder = true;
        return step(node);
      }
      if (!isStrongroomError(error, "RECOVERY_BACKUP_AHEAD") || cluster.destination === null)
        throw error;
      if (cluster.lossMs < 0 && !machine.group.mayFork)
        throw new Finding("needless refusal", error.message);
      machine.note(`recover: ${error.message}`);
      cluster.count("recover ignores the backup");
      cluster.destination.wasIgnored = true;
      request.ignoresBackup = true;
      return view?.recover(request);
    }
  };
  for (;;) {
    const progress = await command(machine, "recover", step);
    if (progress === undefined) return undefined;
    const { phase, isNew, nodes, chosen } = progress;
    const positions = nodes.map(({ nodeId, state, index }) => `${nodeId} ${state} at ${index}`);
    if (isNew) machine.note(`recover: ${phase} ${chosen} (${positions.join(", ")})`);
    if (!["closed", "positions", "starting"].includes(phase) || !goesOn()) return phase;
    await cluster.world.sleep(pollMs);
  }
}

const rotate =
  (purpose: "storage" | "log" | "peer"): Action =>
  (machine, cluster) =>
    command(machine, "rotate", ({ keys }) => keys.rotate(cluster.requestId(), purpose, 0));

async function restart(machine: Machine, levelMax: number): Promise<void> {
  await machine.stop();
  if (machine.process !== null) return;
  machine.levelMax = levelMax;
  machine.start();
}

function raiseLevel(machine: Machine, cluster: Cluster): Promise<unknown> {
  machine.group.raisedMs = Math.min(machine.group.raisedMs, cluster.world.nowMs);
  return command(machine, "upgrade", ({ keys }) =>
    keys.raiseLevel(cluster.requestId(), newestLevel),
  );
}

export const commands: Readonly<Record<string, Action>> = {
  failover: ({ group }, { world }) => {
    const successor = world.pick(group.machines).node?.cluster?.self.incarnation;
    const [leader] = group.leaders;
    return leader && command(leader, "failover", (node) => node.cluster?.resign(successor));
  },
  "rotate storage key": rotate("storage"),
  "rotate log key": rotate("log"),
  "rotate peer key": rotate("peer"),
  "retire a key": async (machine, cluster) => {
    const old = machine.node?.status().keys.filter(({ state }) => state === "decrypt-only") ?? [];
    if (old.length === 0) return;
    const { id, purpose } = cluster.world.pick(old);
    for (const one of purpose === "storage" ? machine.group.machines : [])
      await command(one, "rewrite", ({ keys }) => keys.startRewrite(cluster.requestId(), id, 0));
    await command(machine, "retire", ({ keys }) => keys.retire(cluster.requestId(), id));
  },
  checkpoint: (machine) => command(machine, "checkpoint", (node) => node.checkpoint()),
  restart: (machine) => restart(machine, machine.levelMax),
  "change the build": (machine) => restart(machine, machine.levelMax === 1 ? newestLevel : 1),
  upgrade: raiseLevel,
  "rolling upgrade": async (machine, cluster) => {
    for (const one of machine.group.machines) {
      if (one.levelMax === 1 && cluster.isFaulty) await restart(one, newestLevel);
      await cluster.world.until(() => one.serves, 3000);
    }
    if (cluster.isFaulty) await raiseLevel(machine, cluster);
  },
  remove: (machine, { world }) => {
    const { name } = world.pick(machine.group.machines);
    machine.group.hasForgotten = true;
    return command(machine, "remove", (node) => node.cluster?.remove(name));
  },
  close: ({ group }, cluster) => closeLogs(cluster, group),
  recover: (machine, cluster) => {
    const nodes = machine.group.machines.length;
    return recover(machine, { nodes, from: "" }, () => cluster.isFaulty);
  },
};

/** Commands that may give up acknowledged writes. */
export const riskyCommands: Readonly<Record<string, Action>> = {
  "recover from any node": (machine, cluster) => {
    const { group } = machine;
    Object.assign(group, { mayFork: true, mayNeedRecovery: true });
    const from = cluster.world.pick(group.machines).name;
    return recover(machine, { nodes: 1, from }, () => cluster.isFaulty);
  },
};
