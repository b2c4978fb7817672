/**
 * The migration to encryption. The operator repeats each step on any node until it has succeeded,
 * while faults and other commands occur.
 * @module
 */

import type { Encryption } from "../../src/control/guards.ts";
import { bothLayers } from "../../src/storage/store/testing/outer-layer.ts";
import { type Clients, secret } from "./clients.ts";
import { type Cluster, etcdRoot, type Group } from "./cluster.ts";
import { need, requireHealth } from "./heal.ts";
import type { Machine } from "./machine.ts";
import { command } from "./operator.ts";
import { Finding } from "./world.ts";

/** Runs the step that is next according to this node. @returns true if it was the last one. */
async function nextStep(machine: Machine): Promise<boolean> {
  const id = (): string => machine.group.cluster.requestId();
  const control = machine.process?.replica?.control;
  if (control?.bootstrapped !== true)
    await command(machine, "bootstrap", ({ keys }) => keys.bootstrap(id()));
  else if (control.storageCutover === 0)
    await command(machine, "enable-storage", ({ keys }) => keys.enableStorage(id()));
  else {
    await command(machine, "rewrite", ({ keys }) => keys.startRewrite(id(), 0, 0));
    return (await command(machine, "enable-log", ({ keys }) => keys.enableLog(id()))) !== undefined;
  }
  return false;
}

export async function migrateDuringFaults({ cluster, machines }: Group): Promise<void> {
  const { world, plan } = cluster;
  do await world.sleep(world.between(0, plan.faultsMs / 6));
  while (cluster.isFaulty && !(await nextStep(world.pick(machines))));
}

/** Completes the migration, requires that no plaintext is left, and replaces a node. */
async function finishMigration(group: Group, clients: Clients): Promise<void> {
  const { cluster, machines, number } = group;
  const { world } = cluster;
  await requireHealth(group, clients);
  await need(group, "end of the migration", () => nextStep(world.pick(machines)));
  for (const { key, value } of group.home.store.below(`${etcdRoot}/${number}/`))
    if (value?.includes(secret)) throw new Finding("plaintext", `${key} in etcd`);
  await need(group, "removal of the plaintext", () =>
    machines.every(
      ({ disk }) => ![...bothLayers(disk.contents()).values()].some((one) => one.includes(secret)),
    ),
  );
  const replaced = world.pick(machines);
  if (group.hasCopyOf(replaced)) replaced.wipe();
  await requireHealth(group, clients);
}

/** Restarts the nodes one at a time. */
export async function restartWith(cluster: Cluster, encryption: Encryption, clients: Clients[]) {
  cluster.encryption = encryption;
  for (const machine of cluster.machines) {
    await machine.stop();
    await requireHealth(machine.group, clients[machine.group.number]);
  }
}

/** Performs the remaining steps in all groups, without faults. */
export async function encrypt(cluster: Cluster, clients: Clients[]): Promise<void> {
  await Promise.all(cluster.groups.map((group, n) => finishMigration(group, clients[n])));
  await restartWith(cluster, "on", clients);
}
