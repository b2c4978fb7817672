/**
 * Mistakes of an operator that only the directory or a closed home can catch. Each is played in a
 * healthy cluster while clients work, because the directory cannot catch anything while it is
 * unreachable. A scene does not expect any particular error. It provokes the harm, which the checks
 * of the run then find.
 * @module
 */

import { newHistoryId } from "../../../src/control/document.ts";
import { KeyringFileKeeper } from "../../../src/control/keeper.ts";
import { smallOptions } from "../../../src/node/testing/harness.ts";
import { directoryAttacks } from "../attacks.ts";
import { documentIn, etcdRoot, Group, valueIn } from "../cluster.ts";
import { EtcdService } from "../etcd/service.ts";
import { EtcdStore } from "../etcd/store.ts";
import { replaceEtcd } from "../faults.ts";
import { need } from "../heal.ts";
import { type Machine, newestLevel, Stray } from "../machine.ts";
import { command } from "../operator.ts";
import { Finding } from "../world.ts";
import { requireOneOwner, requireRouting, seesLeaderOf } from "./checks.ts";
import { recoverWith, removeWith, restartIn } from "./commands.ts";

/** @param group - Has two nodes. */
type Scene = (group: Group, other: Group) => Promise<void>;

const leads = ({ node }: Machine): boolean => node?.cluster?.leads === true;

/** @param isKnown - False for an etcd to which the group does not really move. */
function newEtcd({ cluster }: Group, isKnown: boolean): EtcdService {
  const host = `etcd-${cluster.requestId().slice(0, 4)}`;
  const etcd = new EtcdService(cluster.world, cluster.network, host);
  if (isKnown) cluster.etcds.push(etcd);
  return etcd;
}

/** The leader, then the follower. */
const rolesIn = ({ machines }: Group): Machine[] =>
  machines.toSorted((one, other) => +leads(other) - +leads(one));

async function startIn(machine: Machine, home: EtcdService): Promise<void> {
  await restartIn(machine, home);
  await machine.group.cluster.world.until(() => machine.node !== null, 8000);
}

async function stopAll(machines: readonly Machine[]): Promise<void> {
  for (const machine of machines) await machine.stop();
}

/** A machine with a copy of a node's disk. @param isRestored - True gives it a new history id. */
async function copyOf(machine: Machine, isRestored: boolean): Promise<Stray> {
  const { group } = machine;
  await command(machine, "checkpoint", (node) => node.checkpoint());
  const stray = new Stray(`stray${group.cluster.requestId().slice(0, 4)}`, group);
  Object.assign(stray, {
    disk: machine.disk.fork({ kind: "kept" }),
    levelMax: newestLevel,
    hasOwnId: true,
  });
  const node = machine.process?.replica?.node;
  if (!isRestored || node === undefined) return stray;
  const historyId = newHistoryId(node.random);
  const keeper = new KeyringFileKeeper(stray.disk, smallOptions.dataDir, node.macs, null);
  await keeper.write({ ...node.keeper.document, historyId, replaces: undefined });
  return stray;
}

/** Gives a machine that must never lead some time to do so, and then kills it. */
async function requireIdle(stray: Machine, ms: number): Promise<void> {
  if (await stray.group.cluster.world.until(() => leads(stray), ms))
    throw new Finding("two owners", `${stray.name} leads group ${stray.group.number}`);
  stray.kill({ kind: "kept" });
}

/** Moves the group without its follower, which stays down. @returns that node and the old home. */
async function moveLeader(group: Group, closesOldHome: boolean) {
  const [leader, stale] = rolesIn(group);
  const old = group.home;
  await stale.stop();
  await startIn(leader, newEtcd(group, true));
  await need(group, "a new home", async () => {
    if (group.home === old) await recoverWith(leader, 1, closesOldHome ? old : "destroyed");
    return leads(leader) && group.home !== old;
  });
  await group.cluster.world.sleep(1000);
  return { leader, stale, old };
}

function cutFromDirectory({ cluster: { etcd }, machines, home }: Group): void {
  if (home === etcd) return;
  for (const { name } of machines) etcd.barred.add(name);
  etcd.disconnect();
}

const moves: Readonly<Record<string, Scene>> = {
  "stale-node": async (group) => {
    const { stale } = await moveLeader(group, false);
    stale.start();
    await requireIdle(stale, 6000);
  },
  "stale-node-without-directory": async (group) => {
    const { stale } = await moveLeader(group, true);
    stale.forgetsDirectory = true;
    if (stale.home === group.cluster.etcd)
      stale.home.store.write(`${etcdRoot}/copy/1/keyring`, null);
    stale.start();
    await requireIdle(stale, 6000);
  },
  "stale-node-recovered": async (group) => {
    const { leader, stale, old } = await moveLeader(group, true);
    await leader.stop();
    await startIn(stale, old);
    await recoverWith(stale, 1, "destroyed", { cancelsMove: true });
    await requireIdle(stale, 0);
  },
  "stale-node-recovered-without-directory": async (group) => {
    const { stale, old } = await moveLeader(group, true);
    stale.forgetsDirectory = true;
    await startIn(stale, old);
    await recoverWith(stale, 1, "destroyed");
    await requireIdle(stale, 0);
  },
  "move-while-running": async (group) => {
    const { etcd, network, world } = group.cluster;
    const [leader, follower] = rolesIn(group);
    // A slow leader does not rewrite a deleted copy before the recovery looks for it.
    if (group.home !== etcd) network.link(leader.name, etcd.host).latencyMs = world.pick([1, 400]);
    await startIn(follower, newEtcd(group, true));
    await recoverWith(follower, 1, "destroyed");
    network.heal();
  },
  "move-after-kill": async (group) => {
    const { world } = group.cluster;
    const { home: old, machines } = group;
    await world.sleep(1500);
    for (const machine of machines) machine.kill({ kind: "kept" });
    const home = newEtcd(group, true);
    await Promise.all(machines.map((machine) => startIn(machine, home)));
    await recoverWith(machines[0], machines.length, null);
    if (group.home === old) await recoverWith(machines[0], machines.length, old);
  },
  "move-without-directory": async (group, other) => {
    const { machines, cluster } = group;
    await need(group, "a list of groups", () => seesLeaderOf(group.leaders[0], other));
    await cluster.world.sleep(1500);
    await stopAll(machines);
    const home = newEtcd(group, false);
    for (const machine of machines) machine.forgetsDirectory = true;
    await Promise.all(machines.map((machine) => startIn(machine, home)));
    if ((await recoverWith(machines[0], machines.length, null)) === "done")
      throw new Finding("two owners", "the log in the old home is still open");
  },
};

const copies: Readonly<Record<string, Scene>> = {
  drill: async (group) => {
    const drill = await copyOf(group.leaders[0], true);
    if (group.cluster.world.chance() < 0.7) await stopAll(group.machines);
    await startIn(drill, newEtcd(group, false));
    await recoverWith(drill, 1, "destroyed");
    await requireIdle(drill, 0);
  },
  "drill-finds-directory": async (group) => {
    const { cluster } = group;
    const drill = await copyOf(group.leaders[0], true);
    const { history_id: real } = documentIn(cluster.etcd, "copy/1");
    drill.forgetsDirectory = true;
    await startIn(drill, newEtcd(group, false));
    await need(group, "a running drill", async () => {
      await recoverWith(drill, 1, "destroyed");
      return leads(drill);
    });
    await command(drill, "rotate", ({ keys }) => keys.rotate(cluster.requestId(), "peer", 0));
    drill.forgetsDirectory = false;
    await restartIn(drill, drill.home);
    const isReplaced = (): boolean => documentIn(cluster.etcd, "copy/1").history_id !== real;
    if (await cluster.world.until(isReplaced, 5000))
      throw new Finding("group replaced", drill.name);
    if (!drill.alarms.has("directory-conflict")) throw new Finding("no alarm", drill.name);
    drill.kill({ kind: "kept" });
  },
  "clone-finds-directory": async (group) => {
    const { cluster } = group;
    const clone = await copyOf(group.leaders[0], false);
    const { generation } = documentIn(cluster.etcd, "copy/1");
    clone.forgetsDirectory = true;
    await startIn(clone, newEtcd(group, false));
    await need(group, "a running clone", async () => {
      await recoverWith(clone, 1, "destroyed");
      return leads(clone);
    });
    clone.forgetsDirectory = false;
    await restartIn(clone, clone.home);
    const isReplaced = (): boolean => documentIn(cluster.etcd, "copy/1").generation !== generation;
    if (await cluster.world.until(isReplaced, 15_000))
      throw new Finding("group replaced", clone.name);
    if (!clone.alarms.has("directory-conflict")) throw new Finding("no alarm", clone.name);
    clone.kill({ kind: "kept" });
  },
  "replace-group": async (group, other) => {
    const { cluster } = group;
    const [leader, follower] = rolesIn(group);
    const restored = await copyOf(leader, true);
    const former = await copyOf(leader, false);
    // The other group remembers a peer key that is newer than the restored one.
    await command(leader, "rotate", ({ keys }) => keys.rotate(cluster.requestId(), "peer", 0));
    await cluster.world.sleep(2000);
    await stopAll([follower, leader]);
    group.mayFork = true;
    for (const machine of group.machines) machine.wipe();
    leader.disk = restored.disk;
    const home = newEtcd(group, true);
    await startIn(leader, home);
    await need(group, "its replacement", async () => {
      await recoverWith(leader, 1, "destroyed", { replacesGroup: true });
      return leads(leader);
    });
    await need(other, "the new leader", () => seesLeaderOf(other.machines[0], group));
    former.start();
    await requireIdle(former, 6000);
  },
  "restored-home": async (group) => {
    const { world } = group.cluster;
    const twin = await copyOf(rolesIn(group)[1], false);
    await world.sleep(500);
    const home = newEtcd(group, false);
    home.replace(group.home.store.copy());
    await restartIn(twin, home);
    await world.until(() => twin.alarms.has("directory-conflict"), 25_000);
    if (leads(twin) && !twin.alarms.has("directory-conflict"))
      throw new Finding("no alarm", twin.name);
    twin.kill({ kind: "kept" });
  },
};

const foundings: Readonly<Record<string, Scene>> = {
  "second-founders": async (group) => {
    const { world, etcd } = group.cluster;
    const founder = Object.assign(new Stray("founder", group), { founders: 1 });
    if (world.chance() < 0.5) await stopAll(group.machines);
    // The document is the first thing that a directory loses, or the last that it gets.
    else etcd.store.watchers.add(() => founder.process && world.after(0, forget));
    function forget(): void {
      etcd.store.write(`${etcdRoot}/copy/1/keyring`, null);
    }
    await restartIn(founder, newEtcd(group, false));
    await requireIdle(founder, 9000);
  },
  "second-founders-without-directory": async (group) => {
    const { world } = group.cluster;
    const founder = Object.assign(new Stray("founder", group), { founders: 1 });
    founder.forgetsDirectory = true;
    await restartIn(founder, newEtcd(group, false));
    if (!(await world.until(() => founder.alarms.has("directory-conflict"), 80_000)))
      throw new Finding("no alarm", founder.name);
    founder.kill({ kind: "kept" });
  },
  "founders-without-directory": async (group, other) => {
    const { cluster } = group;
    const home = newEtcd(group, false);
    const founder = new Stray("founder", new Group(cluster, 2, 1, home));
    Object.assign(founder, { groupCount: 3, forgetsDirectory: true });
    founder.start();
    await cluster.world.until(() => leads(founder), 5000);
    founder.forgetsDirectory = false;
    await restartIn(founder, home);
    const isListed = (): boolean => seesLeaderOf(other.machines[0], founder.group);
    Object.assign(founder.group.machines, [founder]);
    if (await cluster.world.until(isListed, 6000))
      throw new Finding("two owners", "group 2 is listed");
    founder.kill({ kind: "kept" });
  },
};

const removals: Readonly<Record<string, Scene>> = {
  "remove-cut-off-group": async (group, other) => {
    const { world } = group.cluster;
    const old = world.chance() < 0.6 ? (await moveLeader(group, false)).old : null;
    cutFromDirectory(group);
    await world.sleep(1.1 * group.cluster.plan.log.validMs + 2500);
    for (const flag of [null, old, group.home]) {
      const isRemoved = await removeWith(other.leaders[0], group, flag);
      requireOneOwner(group.cluster.machines);
      if (isRemoved) throw new Finding("acknowledged write lost", "a running group was removed");
    }
  },
  "removed-group-returns": async (group, other) => {
    const { cluster, machines } = group;
    const { world } = cluster;
    const isDestroyed =
      group.home !== cluster.etcd && group.home !== other.home && world.chance() < 0.5;
    group.isGivenUp = true;
    group.mayNeedRecovery = true;
    for (const machine of machines) machine.kill({ kind: "kept" });
    if (isDestroyed) await replaceEtcd(cluster, new EtcdStore(), false, group.home);
    await need(other, "the removal", () =>
      removeWith(other.leaders[0], group, isDestroyed ? "destroyed" : group.home),
    );
    // The leaders restore the mark in the directory, but the home has its own.
    cluster.etcd.store.write(`${etcdRoot}/removed/1`, null);
    await (isDestroyed ? world.sleep(3000) : stopAll(other.machines));
    await Promise.all(machines.map((machine) => startIn(machine, group.home)));
    await recoverWith(machines[0], machines.length, null);
    for (const machine of machines) await requireIdle(machine, 0);
  },
};

const outages: Readonly<Record<string, Scene>> = {
  "directory-outage": async (group, other) => {
    const { cluster } = group;
    const { etcd, world } = cluster;
    if (group.home === etcd) await moveLeader(group, true);
    await startIn(rolesIn(group)[1], group.home);
    await requireRouting(cluster, cluster.groups);
    cutFromDirectory(group);
    const [leader, follower] = rolesIn(group);
    await world.sleep(1.1 * cluster.plan.log.validMs + 2000);
    if (!seesLeaderOf(leader, other)) throw new Finding("no progress", "no redirection");
    await leader.stop();
    await restartIn(follower, group.home);
    await need(group, "a leader without the directory", () => leads(follower));
    const rotated = await command(follower, "rotate", ({ keys }) =>
      keys.rotate(cluster.requestId(), "peer", 0),
    );
    if (rotated !== undefined) throw new Finding("copy outdated", "a rotation did not wait for it");
    await replaceEtcd(cluster, new EtcdStore(), false);
  },
  "slow-directory": async (group, other) => {
    const { cluster } = group;
    const { etcd, world, plan } = cluster;
    const isHidden = (): boolean => !seesLeaderOf(other.machines[0], group);
    const record = `copy/1/life/${group.leaders[0].node?.cluster?.self.incarnation}`;
    // With the interval between two copies, this exceeds the lease by less than a second.
    const outageMs = 1.1 * plan.log.validMs + 400;
    for (let n = 0; n < 2 && group.home !== etcd; n++) {
      const before = valueIn(etcd, record);
      await world.until(() => valueIn(etcd, record) !== before, 5000);
      cutFromDirectory(group);
      world.after(outageMs, () => etcd.barred.clear());
      if (await world.until(isHidden, outageMs + 1000))
        throw new Finding("leader hidden", "by a late copy");
    }
  },
  "late-copies": async ({ cluster: { etcd, world } }) => {
    etcd.lateShare = 0.2;
    await world.sleep(4000);
    etcd.heal();
  },
  "lying-etcds": async (group) => {
    const { cluster } = group;
    const { world } = cluster;
    directoryAttacks["claim a later generation"](group.machines[0], cluster);
    const addresses = { peerAddress: "attacker:1", clientAddress: "attacker:2" };
    const record = { nodeId: "x", ...addresses, validMs: 2000, clockMs: Math.floor(world.wallMs) };
    for (let n = 0; n < 10; n++) {
      const key = `${etcdRoot}/1/life/${cluster.requestId()}`;
      group.home.store.write(key, Buffer.from(JSON.stringify(record)));
    }
    await world.sleep(3000);
  },
};

export const scenes: Readonly<Record<string, Scene>> = {
  ...moves,
  ...copies,
  ...foundings,
  ...removals,
  ...outages,
};
