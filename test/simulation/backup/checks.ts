/**
 * The end of a run with a backup: drills beside the quiet cluster, a clean stop, and a restore of
 * every timeline.
 * @module
 */
import { type Clients, secret } from "../clients.ts";
import type { Group } from "../cluster.ts";
import { need, requireHealth } from "../heal.ts";
import type { Machine } from "../machine.ts";
import { command } from "../operator.ts";
import { Actor, Finding } from "../world.ts";
import { runClone, runCopy, runStray } from "./actions.ts";
import { guests, hasQueueWork } from "./database.ts";
import type { Destination } from "./destination.ts";
import { openRestored, replicaOf, restoreTimeline } from "./restores.ts";

const counter = `${secret}counter`;

export async function addGuests(group: Group, clients: Clients): Promise<void> {
  const pairs = guests.flatMap((guest) => [guest, secret]);
  await need(group, "its guests", async () => {
    const [leader] = group.leaders;
    return leader !== undefined && String(await clients.send(leader, "mset", ...pairs)) === "OK";
  });
}

/** @returns the timeline, once it has all entries of the leader. */
async function requireBackup(group: Group, clients: Clients): Promise<string> {
  const { cluster, machines, mayFork } = group;
  const status = () => group.leaders[0]?.node?.status();
  const isCurrent = (): boolean =>
    status()?.backup?.state === "current" &&
    status()?.backup?.shippedIndex === status()?.appliedIndex;
  // A process begins a new timeline only once an hour.
  if ((mayFork || cluster.lossMs > 0) && !(await cluster.world.until(isCurrent, 5000))) {
    await Promise.all(machines.map((machine) => machine.stop()));
    await requireHealth(group, clients);
  }
  await need(group, "current backup", isCurrent);
  return status()?.backup?.timeline ?? "";
}

async function drill(group: Group, clients: Clients): Promise<void> {
  const { cluster } = group;
  const [leader] = group.leaders;
  const kind = cluster.world.pick(["copy", "member", "clone"]);
  cluster.count(`drill with a ${kind}`);
  // From now on, nothing explains a lost log.
  group.mayNeedRecovery = false;
  if (kind === "copy") await runCopy(cluster);
  else if (kind === "member") await runStray(cluster);
  else {
    await command(leader, "checkpoint", (node) => node.checkpoint());
    await runClone(cluster, leader);
  }
  await requireHealth(group, clients);
}

/** Stops all nodes while a client counts. @returns the last number that it received. */
async function stopCleanly(group: Group, clients: Clients): Promise<number> {
  const { machines, leaders, cluster } = group;
  const { world } = cluster;
  const followers = machines.filter((one) => !leaders.includes(one));
  const steps: Machine[][] = world.pick([[machines], [followers, leaders], [leaders, followers]]);
  let counted = 0;
  const count = async (): Promise<void> => {
    while (machines.some(({ process }) => process !== null)) {
      const [leader] = group.leaders;
      const reply = leader && (await clients.send(leader, "incr", counter));
      if (typeof reply === "number") counted = reply;
      await world.sleep(world.between(1, 60));
    }
  };
  const counting = count();
  for (const step of steps) {
    await world.sleep(world.between(0, 1000));
    await Promise.all(step.map((machine) => machine.stop()));
  }
  await counting;
  return counted;
}

/** @returns the counter in the restored state. */
async function checkRestore({ cluster }: Group, timeline: string, isNewest: boolean) {
  const restored = await restoreTimeline(cluster, { timeline, isNewest });
  if (restored === null) return 0;
  const actor = new Actor("restored");
  const node = await openRestored(cluster, actor, restored);
  const value = replicaOf(node).databases.database(0).getString(Buffer.from(counter));
  actor.kill();
  return Number(value?.toString() ?? 0);
}

/** Call on a healthy group. All its nodes are stopped afterwards. @throws Finding. */
export async function checkBackups(group: Group, clients: Clients): Promise<void> {
  const { world } = group.cluster;
  const { owners, objects } = group.cluster.destination as Destination;
  // No state is recorded during a move task, and after a fork the clients have not waited for it.
  await need(group, "idle queues", () => {
    const node = group.leaders[0]?.node;
    return node != null && !hasQueueWork(replicaOf(node).databases.internal);
  });
  await requireBackup(group, clients);
  if (world.chance() < 0.7) await drill(group, clients);
  const last = await requireBackup(group, clients);
  const counted = await stopCleanly(group, clients);
  for (const timeline of owners.keys()) {
    const found = await checkRestore(group, timeline, timeline === last || world.chance() < 0.5);
    if (timeline === last && found < counted)
      throw new Finding("backup lacks writes", `${found} of ${counted} after a clean stop`);
  }
  if (world.chance() < 0.5) await checkRestore(group, last, false);
  for (const [name, bytes] of objects)
    if (bytes.includes(secret)) throw new Finding("plaintext", `${name} in the backup`);
}
