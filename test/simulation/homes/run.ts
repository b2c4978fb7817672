/**
 * A run with several etcds: faults and commands in any order, then one scene with an operator's
 * mistake. The cluster must heal after each. See docs/development/random-testing.md#simulation.
 * @module
 */
import type { Clients } from "../clients.ts";
import type { Cluster, Group } from "../cluster.ts";
import { endFaults, need, requireHealth } from "../heal.ts";
import { command } from "../operator.ts";
import { requireRouting, watchCopies, watchOwners } from "./checks.ts";
import { removeWith, restartIn } from "./commands.ts";
import { scenes } from "./scenes.ts";

const clientsPerGroup = 2;
/** Late copies of transactions, and commands that wait, end within this time. */
const lingerMsMax = 25_000;

/** Completes the removal of a group, whose nodes may have returned in the meantime. */
async function finishRemoval(heirs: Group, lost: Group): Promise<void> {
  await need(heirs, `removal of group ${lost.number}`, async () => {
    // A node whose start was refused is restarted a little later.
    for (const machine of lost.machines) machine.kill({ kind: "kept" });
    const [leader] = heirs.leaders;
    if (leader === undefined) return false;
    return (await removeWith(leader, lost, lost.home)) || removeWith(leader, lost, "destroyed");
  });
}

async function heal(cluster: Cluster, clients: readonly Clients[]): Promise<void> {
  const kept = cluster.groups.filter(({ isGivenUp }) => !isGivenUp);
  for (const etcd of cluster.etcds) etcd.barred.clear();
  for (const machine of kept.flatMap(({ machines }) => machines)) {
    if (machine.home === machine.group.home && !machine.forgetsDirectory) continue;
    machine.forgetsDirectory = false;
    await restartIn(machine, machine.group.home);
  }
  const requireAll = () => Promise.all(kept.map((one) => requireHealth(one, clients[one.number])));
  await requireAll();
  for (const lost of cluster.groups) if (lost.isGivenUp) await finishRemoval(kept[0], lost);
  await requireRouting(cluster, kept);
  await requireAll();
  for (const { machines, number } of kept) {
    for (const machine of machines) machine.compareState();
    await clients[number].check();
  }
}

/**
 * @param inject - Runs the faults, and returns the commands that are still running.
 * @param only - The name of a scene that replaces the faults.
 */
export async function runWithHomes(
  cluster: Cluster,
  clients: readonly Clients[],
  inject: () => Promise<Promise<unknown>[]>,
  only: string | null,
): Promise<void> {
  const { world, groups } = cluster;
  const work = (goesOn?: () => boolean): Promise<void>[] =>
    clients.flatMap((one) => Array.from({ length: clientsPerGroup }, () => one.work(goesOn)));
  if (only !== null) cluster.hostile = null;
  if (cluster.hostile !== cluster.etcd) watchCopies(cluster);
  watchOwners(cluster).catch((error) => world.fail(error));
  await heal(cluster, clients);
  for (const machine of cluster.machines)
    await command(machine, "checkpoint", (node) => node.checkpoint());
  if (only === null) {
    const running = [...work(), ...(await inject())];
    cluster.isFaulty = false;
    await endFaults(cluster);
    await Promise.race([Promise.all(running), world.sleep(lingerMsMax)]);
    await heal(cluster, clients);
  }
  cluster.isFaulty = false;
  // The scenes compare the data with everything that clients have seen.
  if (groups.some(({ isGivenUp, mayFork }) => isGivenUp || mayFork)) return;
  const name = only ?? world.pick(Object.keys(scenes));
  world.note(name.toUpperCase());
  cluster.count(name);
  for (const group of groups) group.mayNeedRecovery = false;
  let isPlaying = true;
  const working = work(() => isPlaying);
  await scenes[name](groups[1], groups[0]);
  isPlaying = false;
  await Promise.all(working);
  await heal(cluster, clients);
}
