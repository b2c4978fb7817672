/**
 * An attacker who reads and writes all of etcd, and has no KEK (docs/threat-model.md). He may stop
 * the service and drop writes. He must not read or forge data, become a member, set the clock far
 * ahead, make a node overwrite a newer store, or crash a process.
 * @module
 */
import { type Cluster, etcdRoot } from "./cluster.ts";
import type { EtcdService } from "./etcd/service.ts";
import type { EtcdStore, Version } from "./etcd/store.ts";
import type { Machine } from "./machine.ts";
import type { Action } from "./operator.ts";
import type { World } from "./world.ts";

const kinds = ["e/", "e/", "life/", "held/", "leader", "keyring", "lost", "node/", "parts/"];
/** Twenty minutes, and a year. */
const aheadMs = [1_200_000, 365 * 86_400_000];

/** Writes a liveness record whose clock is far ahead. @returns its incarnation. */
export function inventLiveness(store: EtcdStore, prefix: string, world: World): string {
  const name = world.random.public(16).toString("hex");
  const addresses = { peerAddress: "attacker:1", clientAddress: "attacker:2" };
  const clockMs = Math.floor(world.wallMs) + world.pick(aheadMs);
  const liveness = { nodeId: "x", ...addresses, validMs: 2000, clockMs };
  store.write(`${prefix}life/${name}`, Buffer.from(JSON.stringify(liveness)));
  return name;
}

interface Target {
  readonly store: EtcdStore;
  /** Of the group's keys. */
  readonly prefix: string;
  /** The current keys of one kind, and all values that the attacker has seen of that kind. */
  readonly present: readonly Version[];
  readonly seen: readonly Version[];
}

const hostileIn = ({ hostile, etcd }: Cluster): EtcdService => hostile ?? etcd;

function attack(run: (target: Target, cluster: Cluster) => void, only?: string): Action {
  return (machine: Machine, cluster) => {
    const etcd = hostileIn(cluster);
    const store = etcd.storeOf(machine.name);
    const place = machine.group.home === etcd ? "" : "copy/";
    const prefix = `${etcdRoot}/${place}${machine.group.number}/`;
    const kind = prefix + (only ?? cluster.world.pick(kinds));
    const seen = [store, ...etcd.backups]
      .flatMap(({ history }) => history)
      .filter(({ key, value }) => key.startsWith(kind) && value !== null);
    const present = store.below(kind).slice(-3);
    machine.note(`the attacker turns to ${kind}`);
    if (present.length > 0) run({ store, prefix, present, seen }, cluster);
  };
}

function corrupted({ world }: Cluster, value: Buffer | null): Buffer {
  const copy = Buffer.from(value ?? "");
  const at = Math.floor(world.between(0, copy.length));
  if (world.chance() < 0.2) return copy.subarray(0, at);
  copy[at] ^= 1 << world.pick([0, 1, 2, 3, 4, 5, 6, 7]);
  return copy;
}

export const attacks: Readonly<Record<string, Action>> = {
  "delete a key": attack(({ store, present }, { world }) => {
    store.write(world.pick(present).key, null);
  }),
  "edit a value": attack(({ store, present }, cluster) => {
    const { key, value } = cluster.world.pick(present);
    store.write(key, corrupted(cluster, value));
  }),
  "replay a value": attack(({ store, seen }, { world }) => {
    const { key, value } = world.pick(seen);
    store.write(key, value);
  }),
  "move a value": attack(({ store, present, seen }, { world }) => {
    store.write(world.pick(present).key, world.pick(seen).value);
  }),
  "plant an entry": attack(({ store, prefix, present, seen }, cluster) => {
    const last = Number.parseInt(present[present.length - 1].key.slice(-16), 16);
    const index = last + cluster.world.pick([1, 1, 1, 2, 5]);
    const { value } = cluster.world.pick(seen);
    const planted = cluster.world.pick([value, corrupted(cluster, value)]);
    store.write(`${prefix}e/${index.toString(16).padStart(16, "0")}`, planted);
  }, "e/"),
  "invent a liveness record": attack(({ store, prefix }, { world }) => {
    const name = inventLiveness(store, prefix, world);
    store.write(`${prefix}held/${name}`, Buffer.from("999999"));
    if (world.chance() < 0.5) store.write(`${prefix}leader`, Buffer.from(name));
  }, "life/"),
  "claim that stores hold everything": attack(({ store, present }) => {
    for (const { key } of present) store.write(key, Buffer.from("999999"));
  }, "held/"),
  "show a node another etcd": ({ name }, cluster) => {
    const etcd = hostileIn(cluster);
    const { store, backups } = etcd;
    etcd.forks.set(name, cluster.world.pick([store, store, ...backups.slice(-1)]).copy());
    etcd.disconnect();
  },
  "show all nodes the etcd of one": ({ name }, cluster) => {
    const etcd = hostileIn(cluster);
    etcd.replace(etcd.storeOf(name));
  },
};

/** Changes the keys of the directory that are not copies, and the generation in a copy. */
export const directoryAttacks: Readonly<Record<string, Action>> = {
  "claim a later generation": ({ name, group }, cluster) => {
    const store = hostileIn(cluster).storeOf(name);
    for (const { key, value } of store.below(`${etcdRoot}/copy/${group.number}/keyring`))
      store.write(key, Buffer.from(`${value}`.replace('"generation": ', '"generation": 9')));
  },
  "write a key of the directory": ({ name, group: { number } }, cluster) => {
    const { world } = cluster;
    const key = world.pick([
      "groups",
      `slots/${number}`,
      `removed/${number}`,
      `copy/${number}/lost`,
    ]);
    const value = Buffer.from(world.pick(["1", "3", "0-16383", "none"]));
    hostileIn(cluster).storeOf(name).write(`${etcdRoot}/${key}`, value);
  },
};
