/**
 * One run of the simulation: founds a cluster, injects faults and commands while clients work,
 * heals the cluster, and checks it. docs/development/random-testing.md#simulation.
 * @module
 */

import { getEventListeners } from "node:events";
import { bothLayers } from "../../src/storage/store/testing/outer-layer.ts";
import { attacks, directoryAttacks } from "./attacks.ts";
import { backupActions } from "./backup/actions.ts";
import { addGuests, checkBackups } from "./backup/checks.ts";
import { Clients, secret } from "./clients.ts";
import { Cluster } from "./cluster.ts";
import { playDecayScenes } from "./decay-scenes.ts";
import { encrypt, migrateDuringFaults, restartWith } from "./encryption.ts";
import { ExpiryClients } from "./expiry-clients.ts";
import { disasters, faults, riskyDisasters, spaceFaults } from "./faults.ts";
import {
  endFaults,
  requireHealth,
  requireLoneSurvivor,
  requireRepair,
  requireSlowProgress,
} from "./heal.ts";
import { homeActions } from "./homes/actions.ts";
import { runWithHomes } from "./homes/run.ts";
import { runLeadership } from "./leadership/run.ts";
import type { Machine } from "./machine.ts";
import { newestLevel } from "./machine.ts";
import { type Action, commands, riskyCommands } from "./operator.ts";
import {
  drawLeadershipPlan,
  drawPlan,
  drawProcedurePlan,
  type LeadershipScene,
  type Mode,
  type Plan,
  type ProcedureName,
} from "./plan.ts";
import { raiseTo } from "./procedures/procedures.ts";
import { runProcedures } from "./procedures/run.ts";
import { QueueClients } from "./queue-clients.ts";
import { SearchClients } from "./search-clients.ts";
import { replaceSockets } from "./sockets.ts";
import { playTimeScenes } from "./time-scenes.ts";
import { Finding, type Trace, World } from "./world.ts";

interface Outcome {
  readonly seed: number;
  readonly mode: Mode;
  readonly finding: Finding | null;
  /** Equal in two runs only if they have sent the same bytes at the same times. */
  readonly fingerprint: number;
  readonly events: number;
  readonly virtualMs: number;
  readonly counts: ReadonlyMap<string, number>;
}

const clientsPerGroup = 3;
/** Late copies of transactions, and commands that wait, end within this time. */
const lingerMsMax = 25_000;

type Named = [name: string, action: Action];

/** Some of the general actions, and some of those that belong to the mode. */
function drawActions(cluster: Cluster, clients: Clients[]): { general: Named[]; special: Named[] } {
  const { world, plan } = cluster;
  const some = (all: Record<string, Action>, share: number): Named[] => {
    const named = Object.entries(all);
    return [world.pick(named), ...named.filter(() => world.chance() < share)];
  };
  if (plan.hasHomes) {
    const lies = plan.mode === "hostile" ? some({ ...attacks, ...directoryAttacks }, 0.4) : [];
    // `cluster recover` is among the actions for homes, because it may need flags.
    const { recover: _, ...others } = commands;
    const general = [...some(faults, 0.2), ...some(others, 0.2)];
    return { general, special: [...lies, ...some(homeActions(cluster), 0.6)] };
  }
  const risky = { ...riskyDisasters, ...riskyCommands };
  const special: Record<Mode, Record<string, Action>> = {
    faults,
    space: spaceFaults,
    slow: { "slow link": faults["slow link"] },
    disaster: { ...disasters, recover: commands.recover, ...(world.chance() < 0.4 ? risky : {}) },
    hostile: { ...attacks, ...riskyDisasters },
  };
  const general = [...some(faults, 0.3), ...some(commands, 0.3)];
  if (plan.hasPoison) {
    const { poison } = cluster;
    const scenes = [["poison", poison.send] as const, world.pick(Object.entries(poison.races))];
    for (const [name, scene] of scenes) general.push([name, poison.actionOf(scene, clients)]);
  }
  if (plan.hasDecay) general.push(...some(cluster.decay.faults, 0.7));
  if (plan.hasBackup) general.push(...some(backupActions(cluster), 0.7));
  return { general, special: some(special[plan.mode], 0.6) };
}

async function inject(cluster: Cluster, clients: Clients[]): Promise<Promise<unknown>[]> {
  const { world, plan } = cluster;
  const { general, special } = drawActions(cluster, clients);
  const endMs = world.nowMs + plan.faultsMs;
  const pauseMsMax = world.pick([600, 1500, 2500, 5000]);
  const specialShare = plan.mode === "hostile" || plan.hasHomes ? 0.5 : 0.25;
  const running: Promise<unknown>[] = [];
  const act = (machine: Machine): void => {
    machine.compareState();
    const [name, action] = world.pick(world.chance() < specialShare ? special : general);
    machine.note(name.toUpperCase());
    cluster.count(name);
    running.push(Promise.resolve(action(machine, cluster)).catch((error) => world.fail(error)));
  };
  // An alarm marks a rare state, such as a snapshot or the end of a recovery.
  cluster.onAlarm = (machine) => {
    if (world.chance() < 0.25)
      world.after(10 ** world.between(0, 2.7), () => cluster.isFaulty && act(machine));
  };
  for (const group of cluster.groups) group.mayFork = group.home === cluster.hostile;
  cluster.backUp();
  if (plan.hasPoison) {
    const poison = cluster.poison.actionOf(cluster.poison.send, clients);
    const send = () => running.push(Promise.resolve(poison(cluster.machines[0], cluster)));
    world.after(world.between(0, plan.faultsMs / 2), send);
  }
  // A node that is away for long has outdated data.
  if (world.chance() < 0.4) {
    await world.sleep(world.between(0, 2000));
    await world.pick(cluster.machines).stop();
    cluster.backUp();
    await world.sleep(world.between(0, 4000));
  }
  while (world.nowMs < endMs) {
    await world.sleep(world.between(0, world.chance() < 0.25 ? 20 : pauseMsMax));
    if (world.chance() < 0.3) cluster.backUp();
    const group = world.pick(cluster.groups);
    act(world.pick([...group.machines, ...group.leaders]));
  }
  return running;
}

function requireSecrecy(place: string, bytes: Buffer): void {
  if (bytes.includes(secret)) throw new Finding("plaintext", place);
}

async function script(cluster: Cluster, scene: string | null): Promise<void> {
  const { world, plan, groups } = cluster;
  const clients = groups.map((group) => new Clients(group));
  world.note(JSON.stringify(plan));
  for (const etcd of cluster.etcds)
    etcd.onRequest = (request) => {
      if (cluster.encryption === "on" && request.includes(secret))
        world.fail(new Finding("plaintext", "a request to etcd"));
    };
  for (const machine of cluster.machines)
    machine.levelMax = plan.hasNewestLevel
      ? newestLevel
      : world.pick([1, newestLevel, newestLevel]);
  // Only the beginning of such a run has unencrypted entries.
  if (plan.hasMigration && plan.mode !== "hostile") cluster.decay.flipInEtcd();
  if (plan.hasHomes) await runWithHomes(cluster, clients, () => inject(cluster, clients), scene);
  else if (plan.procedures.length > 0) await runProcedures(cluster, clients);
  else if (plan.leadership !== null) await runLeadership(cluster, clients[0], plan.leadership);
  else await runWithOneEtcd(cluster, clients);
  for (const { name, disk } of cluster.machines)
    for (const [path, bytes] of bothLayers(disk.contents()))
      requireSecrecy(`${name}:${path}`, bytes);
}

async function runWithOneEtcd(cluster: Cluster, clients: Clients[]): Promise<void> {
  const { world, plan, groups } = cluster;
  const inAll = <T>(work: (...of: Parameters<typeof requireHealth>) => Promise<T>): Promise<T[]> =>
    Promise.all(groups.map((group, n) => work(group, clients[n])));
  await inAll(requireHealth);
  if (plan.hasNewestLevel) {
    for (const group of groups) group.raisedMs = world.nowMs;
    await raiseTo(cluster, newestLevel);
  }
  const queues = plan.hasQueues ? new QueueClients(cluster) : null;
  await queues?.create();
  const search = plan.hasSearch ? new SearchClients(cluster) : null;
  await search?.create();
  if (plan.hasBackup) await inAll(addGuests);
  if (plan.hasMigration) {
    await restartWith(cluster, "migrate", clients);
    // Nothing protects an unencrypted cluster from an attacker.
    if (plan.mode === "hostile") await encrypt(cluster, clients);
  }
  // Without any store, the loss of etcd is the loss of the database.
  for (const { process, node } of cluster.machines)
    if (process !== null && node !== null) await world.ask(process, () => node.checkpoint(), 5000);
  // A restored copy runs at a later time, at which its keys could not be compared.
  const leases = plan.hasBackup ? [] : groups.map((one, n) => new ExpiryClients(one, clients[n]));
  if (world.chance() < 0.3) await leases.at(0)?.hold("other write");
  if (plan.hasTimeScenes) await playTimeScenes(groups[0], clients[0], leases[0]);
  if (plan.hasDecayScenes) await playDecayScenes(groups[0], clients[0]);
  const working = clients.flatMap((one) =>
    Array.from({ length: clientsPerGroup }, () => one.work()),
  );
  working.push(...leases.map((one) => one.work()));
  if (queues !== null) working.push(queues.work().catch((error) => world.fail(error)));
  if (search !== null) working.push(search.work().catch((error) => world.fail(error)));
  for (const group of cluster.encryption === "migrate" ? groups : [])
    working.push(migrateDuringFaults(group).catch((error) => world.fail(error)));
  const running = await inject(cluster, clients);
  cluster.isFaulty = false;
  await endFaults(cluster);
  await Promise.race([Promise.all([...running, ...working]), world.sleep(lingerMsMax)]);
  const isIntact = groups.every((group) => !group.mayNeedRecovery);
  if (!isIntact) cluster.poison.cure();
  if (plan.hasDecay) await inAll(requireRepair);
  if (isIntact && world.chance() < 0.4) {
    // One node alone cannot get past an entry that only the others can finish or drop.
    if (cluster.poison.hasStruck) await inAll(requireHealth);
    cluster.poison.cure();
    await inAll(requireLoneSurvivor);
  }
  if (isIntact && plan.hasPoison && world.chance() < 0.5) {
    await inAll(requireHealth);
    const [name, race] = world.pick(Object.entries(cluster.poison.races));
    world.note(name.toUpperCase());
    await race(groups[0].leaders[0] ?? groups[0].machines[0], clients[0]);
  }
  if (plan.mode === "slow") {
    await inAll(requireHealth);
    await requireSlowProgress(groups[0], clients[0]);
  }
  if (cluster.encryption === "migrate") await encrypt(cluster, clients);
  await inAll(async (group, own) => {
    await requireHealth(group, own);
    for (const machine of group.machines) machine.compareState();
    await own.check();
  });
  for (const one of leases) one.check();
  await search?.check();
  if (queues !== null) {
    await queues.check();
    for (const machine of cluster.machines) machine.compareState();
  }
  if (plan.hasBackup) await inAll(checkBackups);
}

/**
 * Node.js never frees a result of `AbortSignal.any` while it has a listener. A killed node does not
 * remove its listeners, so they would keep every run in memory.
 * @returns a function that removes them.
 */
function trackSignals(): () => void {
  const { any } = AbortSignal;
  const made: AbortSignal[] = [];
  AbortSignal.any = (sources) => {
    const signal = any(sources);
    made.push(signal);
    return signal;
  };
  return () => {
    AbortSignal.any = any;
    for (const signal of made)
      for (const listener of getEventListeners(signal, "abort"))
        signal.removeEventListener("abort", listener as () => void);
  };
}

/** What a run does instead of random faults. */
interface Choice {
  /** For a seed with several etcds: the only scene to play. */
  readonly scene: string | null;
  /** See `drawProcedurePlan`. */
  readonly procedures: readonly ProcedureName[] | null;
  readonly leadership: LeadershipScene | null;
}

function planOf(world: World, seed: number, { procedures, leadership }: Choice): Plan {
  if (leadership !== null) return drawLeadershipPlan(world, leadership);
  return procedures === null ? drawPlan(world, seed) : drawProcedurePlan(world, procedures);
}

/** Only one simulation at a time may run in a process, because it replaces the global timers. */
export async function simulate(
  seed: number,
  trace: Trace | null,
  choice: Choice,
): Promise<Outcome> {
  const world = new World(seed, trace);
  const plan = planOf(world, seed, choice);
  const { mode } = plan;
  const cluster = new Cluster(world, plan);
  const restoreSockets = replaceSockets(world, cluster.network);
  const releaseSignals = trackSignals();
  const finding = await world
    .run(() => script(cluster, choice.scene))
    .then(() => null)
    .catch((error: Error) =>
      error instanceof Finding ? error : new Finding("crash", `${error.stack}`),
    );
  restoreSockets();
  releaseSignals();
  const { fingerprint, events, nowMs: virtualMs } = world;
  return { seed, mode, finding, fingerprint, events, virtualMs, counts: cluster.counts };
}
