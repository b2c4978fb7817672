/**
 * The parts of one node's log on a `ModelEtcd`, without the loops that run in the background.
 * @module
 */
import { expect } from "vitest";
import { Signal } from "../../../../base/signal.ts";
import { GroupKeys } from "../format/keys.ts";
import { etcdLogDefaults } from "../format/limits.ts";
import { encodeLiveness } from "../format/liveness.ts";
import { Heartbeat } from "../group/heartbeat.ts";
import { Observer } from "../group/observer.ts";
import { LogTail } from "../group/tail.ts";
import { GroupView } from "../group/view.ts";
import { EtcdLeader } from "../leader/lead.ts";
import { type ModelEtcd, puts } from "./model.ts";

export const keys = new GroupKeys("/test/0");
export const self = { nodeId: "a", peerAddress: "", clientAddress: "" };
/** The incarnations of the node under test and of another node. */
export const own = "01".repeat(16);
export const other = "bb".repeat(16);
const { validMs } = etcdLogDefaults;

/** The rivals of every change to the entries. */
export const termEnds = {
  "another term has begun": puts(keys.leader),
  "the log is marked as lost": puts(keys.lost),
};

/** Writes the liveness record of another node, and the position of its store. */
export function addMember(etcd: ModelEtcd, synced = "0", incarnation = other, nodeId = "b"): void {
  const key = keys.liveness(incarnation);
  etcd.put(key, encodeLiveness(key, { ...self, nodeId, validMs, clockMs: 0 }, null));
  etcd.put(keys.syncedOf(incarnation), synced);
}

/** A node that has joined the group and has read these entries. */
export async function followerOn(etcd: ModelEtcd, indexes = [1, 2, 3]) {
  for (const index of indexes) etcd.put(keys.entry(index), "entry");
  const { channel, clock, scheduler } = etcd.ports;
  const tail = new LogTail();
  const limits = { ...etcdLogDefaults, partBytesMax: 10 };
  const changed = new Signal(scheduler);
  const ports = {
    ...etcd.ports,
    keys,
    self: { ...self, priority: 100 },
    tail,
    limits,
    validMs,
    changed,
  };
  const heartbeat = new Heartbeat({ ...ports, livenessKeys: null });
  const view = new GroupView(clock, heartbeat, null);
  const channels = { control: channel, watch: channel };
  const leaderChanged = (): void => leadership.check();
  const observer = new Observer({ ...ports, channels, view, leaderChanged });
  const leadership: EtcdLeader = new EtcdLeader({ ...ports, view, heartbeat, observer });
  await heartbeat.renew();
  await observer.refresh();
  tail.held = { index: tail.last, revision: tail.lastRevision };
  /** Keeps renewing until all other nodes count as silent. */
  const outlive = async (): Promise<void> => {
    for (let n = 0; n < 5; n++) {
      await etcd.time.advance(validMs / 4);
      await heartbeat.renew();
    }
  };
  return { ...ports, heartbeat, view, observer, leadership, outlive, appendedBytes: () => 0 };
}

export async function leaderOn(etcd: ModelEtcd, indexes?: number[]) {
  const node = await followerOn(etcd, indexes);
  expect(await node.leadership.takeOver(node.tail.held)).toBe(true);
  node.leadership.begin();
  await node.observer.refresh();
  return node;
}
