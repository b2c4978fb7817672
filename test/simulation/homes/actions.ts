/**
 * The faults and commands of a cluster with several etcds. The steps of a move, a removal and a
 * slot migration arrive in any order, with wrong or missing flags, while other faults are active.
 * @module
 */
import { crc32 } from "node:zlib";
import { parseSlots } from "../../../src/base/slots.ts";
import { type Cluster, documentIn, type Group, valueIn } from "../cluster.ts";
import type { EtcdService } from "../etcd/service.ts";
import { EtcdStore } from "../etcd/store.ts";
import { later, replaceEtcd } from "../faults.ts";
import type { Machine } from "../machine.ts";
import { type Action, command } from "../operator.ts";
import { type HomeFlag, recoverWith, removeWith, restartIn } from "./commands.ts";

/** No client uses these slots. They begin in both groups. */
const movableSlots = ["8000-8099", "8300-8399"];

/** A group in a hostile etcd stays there, and no other one moves in. */
function homesFor({ cluster, home }: Group): EtcdService[] {
  return home === cluster.hostile ? [home] : cluster.etcds.filter((one) => one !== cluster.hostile);
}

/** True if the directory knows the group's home, and will not lose or hide that knowledge. */
function isWellKnown({ cluster, home, number }: Group): boolean {
  const { etcd, plan } = cluster;
  if (plan.mode === "hostile" || plan.mode === "disaster") return false;
  const mark = crc32(`http://${home.host}:0`).toString(16);
  const { generation } = documentIn(home, `${number}`);
  const isCurrent = documentIn(etcd, `copy/${number}`).generation === generation;
  return isCurrent && valueIn(etcd, `copy/${number}/home`).includes(mark);
}

/** Only the directory can catch a wrong or missing flag, so it must be able to. */
function drawFlag(group: Group, right: HomeFlag): HomeFlag {
  const { world } = group.cluster;
  if (!isWellKnown(group) || world.chance() < 0.6) return right;
  return world.pick([null, null, ...homesFor(group)]);
}

function recoverAt(machine: Machine, cluster: Cluster): Promise<unknown> | undefined {
  const { group, process } = machine;
  const { home } = group;
  // If a home is lost, only the directory remembers a removal.
  const mayRecover = (): boolean => !group.isGivenUp || cluster.plan.mode !== "disaster";
  // The operator would not keep the flags of a command while somebody else moves the group.
  const goesOn = (): boolean =>
    cluster.isFaulty && mayRecover() && machine.process === process && group.home === home;
  if (!mayRecover()) return undefined;
  const flag = drawFlag(group, machine.home === home ? null : home);
  return recoverWith(machine, group.machines.length, flag, {
    cancelsMove: machine.home === home,
    goesOn,
  });
}

const always: Readonly<Record<string, Action>> = {
  "start a node in any etcd": (machine, { world }) =>
    restartIn(machine, world.pick(homesFor(machine.group))),
  "start a node in its home": (machine) => restartIn(machine, machine.group.home),
  "recover with any flags": recoverAt,
  "move a group": async (machine, cluster) => {
    const { world } = cluster;
    const { machines } = machine.group;
    const home = world.pick(homesFor(machine.group));
    if (world.chance() < 0.25) for (const one of machines) one.kill({ kind: "kept" });
    await Promise.all(machines.map((one) => restartIn(one, home)));
    await world.until(() => machines.every(({ node }) => node !== null), 5000);
    if (cluster.isFaulty) await recoverAt(machine, cluster);
  },
  "etcd unreachable": (machine, cluster) => {
    const etcd = cluster.etcdOf(machine);
    const { machines } = cluster.world.pick([machine.group, cluster]);
    for (const { name } of machines) etcd.barred.add(name);
    etcd.disconnect();
    later(cluster, () => etcd.barred.clear());
  },
};

const migrate: Action = (machine, { world, groups }) => {
  const slots = parseSlots(world.pick(movableSlots));
  const owner = groups.find(
    ({ leaders }) => leaders[0]?.node?.engine.slots.table?.[slots.indexOf(1)],
  );
  if (owner === undefined) return undefined;
  const begin = (from: number) =>
    command(machine, "migrate", ({ cluster }) => cluster?.slotsOf(from).begin(1 - from, slots));
  return begin(owner.number);
};

/** The operator believes that group 1 is lost, which may or may not be true. */
const removeGroup: Action = (_, cluster) => {
  const { world, groups } = cluster;
  const [heirs, lost] = groups;
  if (groups.some(({ home }) => home === cluster.hostile)) return undefined;
  if (world.chance() < 0.5) for (const machine of lost.machines) machine.kill({ kind: "kept" });
  lost.isGivenUp = true;
  const remove = () => removeWith(world.pick(heirs.machines), lost, drawFlag(lost, lost.home));
  return world.sleep(world.between(0, 5000)).then(() => cluster.isFaulty && remove());
};

const losses: Readonly<Record<string, Action>> = {
  "home lost": ({ group }, cluster) => replaceEtcd(cluster, new EtcdStore(), false, group.home),
  "directory lost": (_, cluster) => replaceEtcd(cluster, new EtcdStore(), false),
  "directory restored": (_, cluster) => {
    const { etcd, world, groups } = cluster;
    const store = world.pick(etcd.backups);
    // Restoring a home is another disaster, which the runs with one etcd have.
    const isHome = groups.some(({ home, number }) => {
      return home === etcd || store.below(`/simulation/${number}/keyring`).length > 0;
    });
    if (!isHome) etcd.replace(store.copy());
  },
};

export function homeActions({ plan, world, groups, hostile }: Cluster): Record<string, Action> {
  const removal = world.chance() < 0.3 ? { "remove a group": removeGroup } : {};
  if (plan.mode === "disaster") return { ...always, ...losses, ...removal };
  // A group that loses writes may forget that it has given slots away.
  const mayForget = groups.some(({ home }) => home === hostile);
  return { ...always, ...removal, ...(mayForget ? {} : { "migrate slots": migrate }) };
}
