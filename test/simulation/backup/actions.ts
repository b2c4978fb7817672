/**
 * What happens to a backup during a run: its destination fails, an operator erases keys, and copies
 * of the database run beside the cluster with its settings.
 * @module
 */

import { StrongroomError } from "../../../src/base/errors.ts";
import { convertDirectory, openNode, type StrongroomNode } from "../../../src/node/open.ts";
import { smallOptions } from "../../../src/node/testing/harness.ts";
import { call } from "../../../src/replica/api/call.ts";
import { Args } from "../../../src/state/commands/args.ts";
import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { commandNamed } from "../../../src/state/commands/table.ts";
import { secret } from "../clients.ts";
import type { Cluster } from "../cluster.ts";
import { EtcdStore } from "../etcd/store.ts";
import { faults, later, replaceEtcd } from "../faults.ts";
import { type Machine, newestLevel, Stray } from "../machine.ts";
import type { Action } from "../operator.ts";
import { Actor, Finding, NoAnswer } from "../world.ts";
import { Database, guests } from "./database.ts";
import type { Destination } from "./destination.ts";
import { depsOf, openRestored, replicaOf, restoreTimeline, retryDeadlineMs } from "./restores.ts";

const copiesMax = 3;

const destinationOf = (cluster: Cluster): Destination => cluster.destination as Destination;

/** @returns undefined if the work has failed as it may during faults. */
async function attempt<T>(cluster: Cluster, name: string, work: Promise<T>) {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof StrongroomError || error instanceof NoAnswer)) throw error;
    cluster.world.note(`${name} failed: ${error.message.slice(0, 200)}`);
    cluster.count(`${name} failed`);
    return undefined;
  }
}

/** Erases a guest, and watches the erasure for some seconds. @returns its last problem. */
async function erase(cluster: Cluster, actor: Actor, node: StrongroomNode, database: Database) {
  const { world } = cluster;
  const ask = <T>(work: () => Promise<T>) =>
    attempt(cluster, "erase", world.ask(actor, work, 5000));
  const guest = world.pick(guests);
  const id = cluster.requestId();
  const what = { prefixes: [Buffer.from(guest)], urgent: true, now: world.chance() < 0.3 };
  database.requested.add(guest);
  if ((await ask(() => node.erasure.erase(id, what))) === undefined) return "";
  for (let polls = 0; polls < 12; polls++) {
    await world.sleep(1000);
    const status = await ask(() => node.erasure.status(id));
    if (status?.erasures[0] === undefined) break;
    const [{ state, problem }] = status.erasures;
    if (state === "deleting" || state === "confirming") continue;
    database.erased.set(guest, node.status().backup?.timeline ?? "");
    if (problem !== "") return problem;
  }
  return "";
}

/** The timeline that the cluster has begun last. */
function newestTimeline({ owners, original }: Destination): string | undefined {
  return [...owners].findLast(([, database]) => database === original)?.[0];
}

/** A restored single node writes its own timeline, gets writes and an erasure, and ends. */
export async function runCopy(cluster: Cluster): Promise<void> {
  const { world } = cluster;
  const destination = destinationOf(cluster);
  const timeline = world.pick([...destination.owners.keys()]);
  if (timeline === undefined || destination.copies === copiesMax) return;
  const actor = new Actor(`copy${++destination.copies}`);
  const wish = { timeline, isNewest: world.chance() < 0.5 };
  const restored = await attempt(cluster, "restore", restoreTimeline(cluster, wish));
  if (restored == null) return;
  const database = new Database(actor.name, null);
  const more = { destination: destination.clientOf(actor, database) };
  const node = await openRestored(cluster, actor, restored, more);
  actor.afterEvent = () => database.record(replicaOf(node));
  const set = commandNamed("set") as CommandSpec;
  const write = () => call(node.engine, set, 0, Args.of(`${secret}copy`, `${world.nowMs}`));
  await world.ask(actor, write, retryDeadlineMs);
  const problem = await erase(cluster, actor, node, database);
  const advised = /`backup delete` for (\w+)/.exec(problem)?.[1];
  const isWritten = ({ node: live }: Machine): boolean => {
    const { timeline: own, newestMs = 0 } = live?.status().backup ?? {};
    return own === advised && world.wallMs - newestMs < 15_000;
  };
  if (advised !== undefined && cluster.groups[0].leaders.some(isWritten))
    throw new Finding("harmful advice", problem);
  await world.ask(actor, write, retryDeadlineMs);
  if (world.chance() < 0.7) await world.ask(actor, () => node.close(), retryDeadlineMs);
  actor.kill();
}

/** A restored member starts with the cluster's `--etcd-root`. */
export async function runStray(cluster: Cluster): Promise<void> {
  const { world, groups } = cluster;
  const timeline = newestTimeline(destinationOf(cluster));
  if (timeline === undefined) return;
  const wish = { timeline, isNewest: true, cluster: true };
  const restored = await attempt(cluster, "restore", restoreTimeline(cluster, wish));
  if (restored == null) return;
  const stray = new Stray(`stray${cluster.requestId().slice(0, 4)}`, groups[0]);
  stray.disk = restored.disk;
  stray.levelMax = newestLevel;
  stray.hasOwnId = true;
  stray.start();
  await world.until(() => stray.process === null, 3000);
  await stray.stop();
}

/** A detached snapshot of a member starts with the cluster's `--backup`. */
export async function runClone(cluster: Cluster, of: Machine): Promise<void> {
  const { world } = cluster;
  const actor = new Actor("clone");
  const deps = depsOf(cluster, actor, of.disk.fork({ kind: "kept" }));
  const destination = destinationOf(cluster).clientOf(actor, new Database(actor.name, null));
  const start = async (): Promise<void> => {
    const options = { ...smallOptions, keks: cluster.keks };
    await convertDirectory("detach", options, deps, true);
    await (await openNode(options, { ...deps, destination })).close();
  };
  await attempt(cluster, "clone", world.ask(actor, start, retryDeadlineMs));
  actor.kill();
}

const always: Readonly<Record<string, Action>> = {
  "destination fails": (_, cluster) => {
    const { world } = cluster;
    const destination = destinationOf(cluster);
    const fault = world.pick(["down", "down", "lost"] as const);
    destination.trouble = { fault, share: world.pick([0.2, 1]) };
    later(cluster, () => destination.heal());
  },
  "destination is slow": (_, cluster) => {
    destinationOf(cluster).latencyMs = 400;
    later(cluster, () => destinationOf(cluster).heal());
  },
  erase: ({ process, node }, cluster) =>
    process && node && erase(cluster, process, node, destinationOf(cluster).original),
  "restore a copy": (_, cluster) => runCopy(cluster),
  "stop all": ({ group }, cluster) =>
    Promise.all(group.machines.map((machine) => faults.stop(machine, cluster))),
};

/** The writes since the last flush are then only in the backup. */
const loseSite: Action = (machine, cluster) => {
  faults["kill all"](machine, cluster);
  return replaceEtcd(cluster, new EtcdStore(), false);
};

export function backupActions({ plan }: Cluster): Readonly<Record<string, Action>> {
  if (plan.mode === "disaster") return { ...always, "etcd lost in a power failure": loseSite };
  // An emptied etcd belongs to the first node that starts with it.
  if (plan.mode === "hostile") return always;
  return { ...always, "restored member starts": (_, cluster) => runStray(cluster) };
}
