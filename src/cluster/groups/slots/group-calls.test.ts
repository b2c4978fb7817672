// Goal: another group gets the same answers over the network as within the process, and an invalid
// request changes nothing.

import { expect, test } from "vitest";
import { LocalPeers } from "../../../node/testing/local-peers.ts";
import { systemScheduler } from "../../../platform/process/scheduler.ts";
import type { PeerCall } from "../../../replica/peers/peer-call.ts";
import type { LocalPeer } from "../../../replica/peers/peer-network.ts";
import type { Peers, Topology } from "../../../replica/peers/peers.ts";
import type { MovedKey } from "../../../state/commands/server/moved-keys.ts";
import { type OutgoingMigration, SlotState } from "../../../state/keyspace/slots/state.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import type { ClusterGroups } from "../../../storage/log/cluster-groups.ts";
import { groupCallsOf, RemoteSide, slotCalls } from "./group-calls.ts";
import type { GroupSide } from "./group-side.ts";

class RecordingSide implements GroupSide {
  readonly calls: unknown[] = [];
  async state(): Promise<SlotState> {
    return new SlotState(new Map([["owned", "0-9"]]));
  }
  async change(changes: readonly RowChange[]): Promise<boolean> {
    this.calls.push(changes);
    return true;
  }
  async requireRoom(): Promise<void> {}
  async nowMs(): Promise<number> {
    return 2 ** 41;
  }
  async write(row: RowChange, keys: readonly MovedKey[]): Promise<boolean> {
    this.calls.push([row, keys]);
    return false;
  }
}

/** Group 1 has the side, and group 0 calls it. */
async function connected() {
  const side = new RecordingSide();
  const network = new LocalPeers();
  const all = [{ group: 1, leader: { nodeId: "1", peerAddress: "1" } }];
  const open = async (own: number) => {
    const peers = network.at(String(own));
    const groups = { own, all, refresh: async () => {} } as unknown as ClusterGroups;
    await peers.open({} as LocalPeer, { groups, leads: true } as Topology);
    return { peers, groups };
  };
  const source = await open(0);
  const target = await open(1);
  const begin = async (group: number, slots: Uint8Array) => group * 100 + slots.indexOf(1);
  target.peers.serve(
    { own: side, begin, environment: async () => [], hasRedisReplicas: async () => false },
    slotCalls,
  );
  return {
    side,
    peers: source.peers,
    remote: new RemoteSide(groupCallsOf(source.peers, source.groups, systemScheduler), 1),
  };
}

const row = { name: "in:0", from: "1 receiving 5 0", to: "1 receiving 5 1" };
const key = { key: Buffer.from([0, 255]), expireAt: 2 ** 50, payload: Buffer.alloc(0) };

test("group calls: requests and replies arrive as they were sent", async () => {
  const { side, remote } = await connected();
  const changes = [{ name: "owned", from: "0-9", to: "" }];
  expect((await remote.state()).rows).toEqual(new Map([["owned", "0-9"]]));
  expect(await remote.change(changes)).toBe(true);
  expect(await remote.nowMs()).toBe(2 ** 41);
  expect(await remote.write(row, [key])).toBe(false);
  expect(side.calls).toEqual([changes, [row, [key]]]);
  expect(await remote.begin(3, new Uint8Array(16384).fill(1, 7))).toBe(307);
});

test("group calls: a request with wrong types is refused", async () => {
  const { side, remote } = await connected();
  const wrong = [1] as never;
  const requests = [
    () => remote.change([{ ...row, to: wrong }]),
    () => remote.write({ ...row, name: wrong }, [key]),
    () => remote.write(row, [{ ...key, key: wrong }]),
    () => remote.write(row, [{ ...key, expireAt: wrong }]),
    () => remote.write(row, [{ ...key, payload: wrong }]),
    () => remote.begin(wrong, new Uint8Array(16384)),
  ];
  for (const request of requests) await expect(request()).rejects.toThrow("FORMAT_RANGE");
  expect(side.calls).toEqual([]);
});

test("group calls: a migration must say whether the groups are compared", async () => {
  const { peers } = await connected();
  const call = slotCalls.find(({ name }) => name === "slots.begin") as PeerCall<
    never,
    object,
    number
  >;
  const begin = (more: object) => peers.atGroup(1, call, { target: 3, slots: "7", ...more });
  await expect(begin({})).rejects.toThrow("FORMAT_RANGE");
  for (const compares of [true, false]) expect(await begin({ compares })).toBe(307);
});

test("group calls: polling for a new owner ends when the caller gives up", async () => {
  const timeout = new AbortController();
  const refresh = async (): Promise<void> => timeout.abort();
  const groups = { own: 0, all: [], refresh } as unknown as ClusterGroups;
  const calls = groupCallsOf({} as Peers, groups, systemScheduler);
  const migration = { target: 1 } as OutgoingMigration;
  await expect(calls.isKnown(migration, timeout.signal)).resolves.toBeUndefined();
});
