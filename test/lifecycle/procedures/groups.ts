/**
 * Adds, removes and balances groups, as docs/operations/cluster.md describes.
 * @module
 */
import assert from "node:assert/strict";
import { adminOf, type Cluster } from "../cluster.ts";
import type { Operator } from "../operator.ts";
import { currentTimelines, restore } from "./backup.ts";
import { recover } from "./machines.ts";

const slotCount = 16384;

async function slotsOwnedBy(cluster: Cluster, group: number): Promise<number> {
  const { groups } = await adminOf(await cluster.leaderOf(group)).getSlots();
  const ranges = groups.find((one) => one.group === group)?.slots.matchAll(/(\d+)(?:-(\d+))?/g);
  return [...(ranges ?? [])].reduce((sum, [, from, to = from]) => sum + +to - +from + 1, 0);
}

async function removeGroup(operator: Operator, group: number, heir = 0): Promise<void> {
  const { cluster } = operator;
  if ((await slotsOwnedBy(cluster, group)) > 0)
    await operator.run(`cluster move --from ${group} --to ${heir} --count ${slotCount}`);
  // The group deletes the keys of its former slots in the background.
  const expected = { at: await operator.pick(heir), notYet: /still (deleting|in progress)/ };
  for (const { name } of cluster.runningIn(group)) cluster.site.expectExit(name);
  await operator.change(`cluster remove-group ${group}`, expected);
  // An operator who forgets the group's machines must not leave them open to revoked users.
  if (operator.choices.once(2))
    await cluster.site.eventually(`the nodes of group ${group} have exited`, () =>
      assert.equal(cluster.runningIn(group).length, 0),
    );
  await cluster.destroy(cluster.nodes.filter((node) => node.group === group));
}

/** Adds a group without slots. To keep the cluster small, it replaces the one added before. */
export async function addGroup(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const last = Math.max(...cluster.groups);
  const group = Math.max(last, cluster.lastGroup) + 1;
  cluster.lastGroup = group;
  const founders = cluster.addMissing(group);
  for (const node of founders) cluster.launch(node);
  if (cluster.clientMode === "standalone") {
    await cluster.site.eventually("the founders wait for cluster mode", async () =>
      assert.match(cluster.site.logOf(founders[0].name), /SLOTS_STANDALONE/),
    );
    await cluster.send(await operator.pick(0), "CONFIG", "SET", "cluster-enabled", "yes");
    cluster.clientMode = "cluster";
  }
  await operator.mayCrash(founders[0]);
  await cluster.start(founders);
  if (last > 0) await removeGroup(operator, last);
}

/** If there would be nothing to do, it first adds a group or moves some slots. */
export async function balance(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  if (cluster.groups.length === 1) await addGroup(operator);
  const [from, to] = choices.once(2) ? cluster.groups : cluster.groups.toReversed();
  if ((await slotsOwnedBy(cluster, 0)) === slotCount / 2)
    await operator.run(`cluster move --from ${from} --to ${to} --count ${slotCount / 4}`);
  await operator.change("cluster balance");
  await cluster.site.eventually("each group owns half of the slots", async () => {
    for (const group of cluster.groups)
      assert.equal(await slotsOwnedBy(cluster, group), slotCount / 2);
  });
}

export async function removeAddedGroups(operator: Operator): Promise<void> {
  for (const group of operator.cluster.groups.slice(1)) await removeGroup(operator, group);
}

/** The only group accepts keys of different slots, and its backup passes the verification. */
async function requireOrdinary(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const at = await operator.pick();
  const { featureLevel } = (await adminOf(at).status()).node;
  if (featureLevel >= 3) await cluster.send(at, "MGET", "one slot", "another slot");
  const [timeline] = await currentTimelines(cluster);
  await operator.run(`backup verify --timeline ${timeline}`, { offline: true });
}

/** Grows, returns to group 0, and restores the backup. */
export async function shrink(operator: Operator): Promise<void> {
  await balance(operator);
  await removeAddedGroups(operator);
  await requireOrdinary(operator);
  await restore(operator);
}

/** Grows, removes group 0, makes the other one group 0 of a new cluster, and restores that. */
export async function shrinkAndDetach(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await balance(operator);
  const [, heir] = cluster.groups;
  await removeGroup(operator, 0, heir);
  await requireOrdinary(operator);
  const leader = await cluster.leaderOf(heir);
  const others = cluster.nodes.filter((node) => node !== leader);
  for (const node of [...others, leader]) await cluster.stop(node);
  await cluster.destroy(others);
  await cluster.etcd.destroy();
  const { token: _, ...machine } = leader;
  const at = { ...machine, group: 0 };
  cluster.nodes = [at];
  cluster.lastGroup = 0;
  const expected = { at, offline: true, alreadyDone: /DETACH_NOT_MEMBER/ };
  for (const how of ["detach", "attach"])
    await operator.change(`cluster ${how} --data-dir ${at.dataDir}`, expected);
  await cluster.etcd.create();
  cluster.launch(at);
  await recover(operator);
  await requireOrdinary(operator);
  await restore(operator);
}
