/**
 * The faults of machines, links and etcd. Most end by themselves after a while.
 * @module
 */
import type { Cluster } from "./cluster.ts";
import type { EtcdService } from "./etcd/service.ts";
import { EtcdStore } from "./etcd/store.ts";
import type { Machine } from "./machine.ts";
import type { Link } from "./network.ts";
import { type Action, closeLogs, commands } from "./operator.ts";

/** The keys of another user of the same etcd. */
export const foreignPrefix = "/other/";

/** Runs `end` after 0.1 to 12 s, unless all faults have ended by then. */
export function later(cluster: Cluster, end: () => void): void {
  const ms = 10 ** cluster.world.between(2, 4.1);
  cluster.world.after(ms, () => cluster.isFaulty && end());
}

function kill(machine: Machine, cluster: Cluster): void {
  const seed = cluster.world.events;
  machine.kill(cluster.world.pick([{ kind: "kept" }, { kind: "dropped" }, { kind: "torn", seed }]));
  later(cluster, () => machine.start());
}

/** Changes the links of a machine: to etcd, to its peers or to both, in one or both directions. */
function disturb(machine: Machine, cluster: Cluster, change: Partial<Link>): void {
  const { world, network } = cluster;
  const peers = cluster.machines.filter((other) => other !== machine).map(({ name }) => name);
  const { host } = cluster.etcdOf(machine);
  const others = world.pick([[host], [host, ...peers], peers, [world.pick(peers)]]);
  const out = others.map((other) => network.link(machine.name, other));
  const back = others.map((other) => network.link(other, machine.name));
  const links = world.pick([out, back, [...out, ...back], [...out, ...back]]);
  machine.note(`its links with ${others} get ${JSON.stringify(change)}`);
  for (const link of links) Object.assign(link, change);
  later(cluster, () => {
    machine.note(`its links with ${others} heal`);
    for (const link of links) link.heal();
  });
}

export const faults: Readonly<Record<string, Action>> = {
  kill,
  "kill all": ({ group }, cluster) => {
    for (const machine of group.machines) kill(machine, cluster);
  },
  "power failure during a write": (machine, cluster) => {
    machine.disk.stopAfter(Math.ceil(cluster.world.between(0, 20)));
    cluster.world.after(5000, () => cluster.isFaulty && machine.start());
  },
  stop: async (machine, cluster) => {
    await machine.stop();
    later(cluster, () => machine.start());
  },
  pause: (machine, cluster) => {
    const { process } = machine;
    if (process === null) return;
    process.held ??= [];
    later(cluster, () => {
      machine.note("continues");
      cluster.world.resume(process);
    });
  },
  wipe: (machine, cluster) => {
    if (!machine.group.hasCopyOf(machine)) return;
    machine.wipe();
    later(cluster, () => machine.start());
  },
  "full disk": ({ disk }, cluster) => {
    const usedBytes = [...disk.contents().values()].reduce((sum, { length }) => sum + length, 0);
    disk.capacityBytes = usedBytes + cluster.world.pick([0, 8192]);
    later(cluster, () => Object.assign(disk, { capacityBytes: Number.POSITIVE_INFINITY }));
  },
  "hanging disk": (machine, cluster) => {
    const { world } = cluster;
    const accesses = world.pick([["reads"], ["writes"], ["reads", "writes"]] as const);
    for (const { hangs } of world.pick([[machine], [machine], machine.group.machines])) {
      hangs.begin(accesses);
      later(cluster, () => hangs.end());
    }
  },
  "clock jump": (machine, cluster) => later(cluster, machine.group.clocks.breakOne(machine)),
  "all clocks jump": ({ group }, cluster) => later(cluster, group.clocks.breakAll()),
  "boot with a wrong clock": (machine, cluster) => {
    const { group } = machine;
    const areAll = cluster.world.chance() < 0.5;
    for (const one of areAll ? group.machines : [machine]) one.kill({ kind: "kept" });
    later(cluster, areAll ? group.clocks.breakAll() : group.clocks.breakOne(machine));
    for (const one of areAll ? group.machines : [machine]) one.start();
  },
  partition: (machine, cluster) => disturb(machine, cluster, { isCut: true }),
  "leader cut off": ({ group: { leaders } }, { network, world }) => {
    const links = leaders.map(({ name, home }) => network.link(home.host, name));
    links.push(...leaders.map(({ name, home }) => network.link(name, home.host)));
    for (const link of links) link.isCut = true;
    for (const link of links) world.after(5000, () => link.heal());
  },
  "packet loss": (machine, cluster) => disturb(machine, cluster, { loss: 0.2 }),
  latency: (machine, cluster) =>
    disturb(machine, cluster, { latencyMs: cluster.world.pick([20, 150, 600]) }),
  "slow link": (machine, cluster) =>
    disturb(machine, cluster, { bytesPerMs: cluster.world.pick([10, 50, 200]) }),
  "late copies": (machine, cluster) => {
    const etcd = cluster.etcdOf(machine);
    etcd.lateShare = cluster.world.pick([0.02, 0.2]);
    later(cluster, () => Object.assign(etcd, { lateShare: 0 }));
  },
  "etcd member fails": (machine, cluster) => {
    const { world } = cluster;
    const etcd = cluster.etcdOf(machine);
    const member = world.pick([0, 1, 2]);
    etcd.members[member] = world.pick(["down", "silent"]);
    if (etcd.members[member] === "down") etcd.disconnect(member);
    later(cluster, () => {
      etcd.members[member] = "up";
      etcd.disconnect(member);
    });
  },
  "etcd without quorum": (machine, cluster) => {
    const { world } = cluster;
    cluster.etcdOf(machine).stalledUntilMs = world.nowMs + world.between(300, 6000);
  },
  "etcd compacted": (machine, cluster) => {
    const { store } = cluster.etcdOf(machine);
    if (store.revision > store.compacted) store.compact(store.revision);
  },
};

export const spaceFaults: Readonly<Record<string, Action>> = {
  "etcd filled by another user": (_, cluster) => {
    const { store, quotaBytes } = cluster.etcd;
    const key = foreignPrefix + store.revision;
    store.write(key, Buffer.alloc(Math.max(1, quotaBytes - store.usedBytes)));
    later(cluster, () => store.write(key, null));
  },
  "all but one stop": (machine) =>
    Promise.all(machine.group.machines.map((other) => other === machine || other.stop())),
};

/** Gives etcd other data. @param closes - True: `cluster close` runs before any node connects. */
export async function replaceEtcd(
  cluster: Cluster,
  store: EtcdStore,
  closes: boolean,
  etcd: EtcdService = cluster.etcd,
) {
  const { world, groups, machines } = cluster;
  const isEmpty = store.revision === 1;
  const affected = groups.filter(({ home }) => home === etcd);
  for (const group of affected) {
    Object.assign(group, { mayNeedRecovery: true, hasForgotten: true, lossMs: world.nowMs });
    if (!closes && !isEmpty) group.mayFork = true;
  }
  cluster.lossMs = world.nowMs;
  etcd.replace(store);
  for (const group of affected) group.hasUndoneRecovery ||= group.hasReplacedLog;
  if (!closes) return;
  for (const { name } of machines) etcd.barred.add(name);
  while (etcd.store === store && !(await closeLogs(cluster, null))) await world.sleep(100);
  if (etcd.store === store) etcd.barred.clear();
}

/**
 * Often the nodes are down in the meantime, and return one after the other, maybe an empty one
 * first.
 */
function disaster(data: "lost" | "restored", closes: boolean): Action {
  return async (machine, cluster) => {
    const { world, machines, etcd } = cluster;
    const { group } = machine;
    const isOutage = world.chance() < 0.6;
    if (isOutage && world.chance() < 0.5 && group.hasCopyOf(machine)) machine.wipe();
    if (isOutage) await Promise.all(machines.map((one) => one.stop()));
    if (!cluster.isFaulty) return;
    const store = data === "lost" ? new EtcdStore() : world.pick(etcd.backups).copy();
    await replaceEtcd(cluster, store, closes);
    if (isOutage) group.machines.toSorted((a, b) => a.stored.index - b.stored.index)[0].start();
    for (const one of isOutage ? machines : []) later(cluster, () => one.start());
    for (let phase: unknown; phase === undefined;) {
      await world.sleep(world.between(0, 1000));
      if (!cluster.isFaulty) return;
      phase = await commands.recover(world.pick(group.machines), cluster);
    }
  };
}

export const disasters: Readonly<Record<string, Action>> = {
  "etcd lost": disaster("lost", false),
  "etcd restored and closed": disaster("restored", true),
};

export const riskyDisasters: Readonly<Record<string, Action>> = {
  "etcd restored": disaster("restored", false),
};
