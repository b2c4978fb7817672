/**
 * The procedures that `run.ts` interrupts. The operator repeats a command until it succeeds, and
 * does nothing else that the guides do not ask for.
 * @module
 */

import { slotCount } from "../../../src/base/slots.ts";
import type { StrongroomNode } from "../../../src/node/open.ts";
import { recordsOfSize } from "../../../src/node/testing/corruption.ts";
import type { KeyInfo } from "../../../src/replica/api/key-api.ts";
import { leftoverRow } from "../../../src/state/keyspace/slots/state.ts";
import { bothLayers, isOpaque } from "../../../src/storage/store/testing/outer-layer.ts";
import { type Cluster, etcdRoot } from "../cluster.ts";
import { flushInTurn } from "../decay.ts";
import { need } from "../heal.ts";
import { kekOf, newestLevel, secondKek } from "../machine.ts";
import { command } from "../operator.ts";
import type { ProcedureName } from "../plan.ts";
import { Finding } from "../world.ts";
import { coldBytes, coldSlot, slotsOf } from "./data.ts";
import { MovingClient } from "./moving-client.ts";

interface Procedure {
  readonly run: (cluster: Cluster) => Promise<void>;
  /** Runs in a healthy cluster. @throws Finding. */
  readonly check?: (cluster: Cluster) => void | Promise<void>;
}

const transferMsMax = 10_000;

type Change = (keys: StrongroomNode["keys"], request: string) => Promise<unknown>;

async function inEachGroup(cluster: Cluster, name: string, change: Change): Promise<void> {
  const attempt = ({ keys }: StrongroomNode) => change(keys, cluster.requestId()).then(() => true);
  for (const group of cluster.groups)
    await need(group, name, async () =>
      Boolean(await command(cluster.world.pick(group.machines), name, attempt)),
    );
}

export const raiseTo = (cluster: Cluster, level: number): Promise<void> =>
  inEachGroup(cluster, "upgrade", (keys, request) => keys.raiseLevel(request, level));

const untilRewritten = ({ groups, machines }: Cluster): Promise<void> =>
  need(groups[0], "end of the rewrite", () =>
    machines.every(({ node, serves }) => {
      const status = serves ? node?.status() : undefined;
      return status?.featureLevel === newestLevel && status.oldFormatKeys === undefined;
    }),
  );

const upgrade: Procedure = {
  run: (cluster) => raiseTo(cluster, newestLevel).then(() => untilRewritten(cluster)),
  async check(cluster) {
    await untilRewritten(cluster);
    for (const { name, disk } of cluster.machines)
      for (const [path, bytes] of disk.contents())
        if (path.endsWith(".segment") && bytes.length > 0 && !isOpaque(bytes))
          throw new Finding("visible structure", `${name}:${path}`);
  },
};

/** A node that is still starting has read its configuration, so it must be told afterwards. */
async function configure(cluster: Cluster, keks: readonly string[]): Promise<void> {
  cluster.keks = keks;
  const reload = ({ keys }: StrongroomNode) => keys.configureKeks(keks).then(() => true);
  for (const machine of cluster.machines)
    await need(
      machine.group,
      `a reload at ${machine.name}`,
      async () => machine.process === null || Boolean(await command(machine, "reload", reload)),
    );
}

/** A control record is base64 as a whole, so a wrapped key can have any alignment in it. */
const formsOf = (wrapped: Buffer): (Buffer | string)[] => [
  wrapped,
  ...[0, 1, 2].map((from) => wrapped.toString("base64", from, from + 48)),
];

/** The files, keys in etcd and backup objects from which the first KEK can unwrap a key. */
function openedByFirstKek({ machines, etcd, destination, wrappedByFirstKek }: Cluster): string[] {
  const places = new Map(destination?.objects);
  for (const { key, value } of etcd.store.below(`${etcdRoot}/`)) if (value) places.set(key, value);
  for (const { name, disk } of machines)
    for (const [path, bytes] of bothLayers(disk.contents())) places.set(`${name}:${path}`, bytes);
  const forms = wrappedByFirstKek.flatMap(formsOf);
  return [...places].flatMap(([name, all]) => (forms.some((one) => all.includes(one)) ? name : []));
}

function requireNone(opened: readonly string[]): void {
  if (opened.length > 0) throw new Finding("removed KEK works", opened.join(", "));
}

/** docs/operations/stolen-machine.md, with the steps of `keys lockout`. */
const lockout: Procedure = {
  async run(cluster) {
    const { id } = await kekOf(cluster)(cluster.keks[0]);
    const rotate = (purpose: "storage" | "log" | "peer") =>
      inEachGroup(cluster, "rotate", (keys, request) => keys.rotate(request, purpose, 0));
    const fence = (which: (key: KeyInfo) => boolean) =>
      inEachGroup(cluster, "fence", async (keys) => {
        for (const key of keys.keyring().keys.filter(which))
          if (key.state === "decrypt-only") await keys.fence(cluster.requestId(), key.id);
      });
    await configure(cluster, [...cluster.keks, secondKek]);
    if (cluster.world.chance() < 0.5) {
      await inEachGroup(cluster, "add a KEK", (keys, request) => keys.addKek(request, secondKek));
      await inEachGroup(cluster, "remove a KEK", (keys, request) => keys.removeKek(request, id));
    } else
      await inEachGroup(cluster, "replace", (keys, one) => keys.replaceKek(one, id, secondKek));
    // The links of a snapshot or a base backup end with it.
    requireNone(openedByFirstKek(cluster).filter((place) => !place.includes("/snapshot/")));
    await configure(cluster, [secondKek]);
    await fence(({ activatedIndex }) => activatedIndex === 0);
    await rotate("peer");
    await rotate("log");
    await fence(({ purpose }) => purpose === "log");
    await rotate("storage");
    await rotate("peer");
  },
  async check(cluster) {
    if (openedByFirstKek(cluster).length === 0) return;
    await cluster.world.sleep(transferMsMax);
    requireNone(openedByFirstKek(cluster));
  },
};

const repair: Procedure = {
  async run({ world, groups: [group], decay }) {
    const machine = world.pick(group.machines);
    await need(group, "a flipped bit", async () => {
      await flushInTurn([machine, ...group.machines.filter((one) => one !== machine)]);
      const record = world.pick([...recordsOfSize(machine.disk, coldBytes)]);
      const offset = record && record.at + (record.length >> 1);
      return decay.flip(machine, "segment", record?.path, offset) !== null;
    });
    await need(group, "repair", () => decay.isHealed(group) && machine.serves);
  },
};

const move: Procedure = {
  async run(cluster) {
    const [source, target] = cluster.groups;
    const client = new MovingClient(cluster);
    const slots = new Uint8Array(slotCount).fill(1, coldSlot, coldSlot + 1);
    const begin = (node: StrongroomNode) => node.cluster?.slotsOf(0).begin(1, slots);
    await need(source, "end of the migration", async () => {
      const state = slotsOf(source);
      if (state === null || state.isMigrating || state.rows.has(leftoverRow)) return false;
      if (state.owned[coldSlot] === 0) return slotsOf(target)?.owned[coldSlot] === 1;
      await command(source.leaders[0], "migration", begin);
      return false;
    });
    await client.finish(target);
  },
};

export const procedures: Record<ProcedureName, Procedure> = { upgrade, lockout, repair, move };
