// Goal: a member whose copy of the replicated state is empty or old decides nothing from it.
// See docs/architecture.md#the-state-of-a-replica.
// @module-tag virtual-time
// @module-tag slow

import { describe, expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../backup/write/testing/rig.ts";
import { StrongroomError } from "../base/errors.ts";
import { enrollmentCall } from "../node/enrollment.ts";
import { fresh, smallOptions, type TestNode } from "../node/testing/harness.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { markIncoming } from "../replica/files/data-directory.ts";
import { sampleSlots } from "../servers/admin/slot-sample.ts";
import { measureSlots } from "../servers/admin/slot-sizes.ts";
import { StateMachine } from "../state/machine/machine.ts";
import { ClusterTrust } from "./groups/trust.ts";
import { NodeMachines } from "./machines/machines.ts";
import { TestGroups } from "./testing/groups.ts";
import { closeAll, inStep } from "./testing/nodes.ts";

const notJoined = "CLUSTER_NOT_JOINED";
const calm = { flushIntervalMs: 1000 };

/** A standalone group with 32 databases, whose follower has a setting for cluster mode. */
async function openGroup() {
  const groups = new TestGroups();
  groups.firstSlots = null;
  await groups.add(calm);
  const [leader] = groups.nodes;
  const open = () => groups.clusters[0].open("b", { ...calm, clusterEnabled: true });
  const nodes = [leader, await open()];
  onTestFinished(() => closeAll(nodes));
  await leader.node.engine.sharedSettings.set(new Map([["databases", "32"]]));
  return {
    leader,
    follower: nodes[1],
    peers: groups.peers,
    /** The running follower deletes its store, and gets no copy. */
    async emptied(): Promise<TestNode> {
      // The follower would otherwise replay the log instead.
      while (groups.clusters[0].group.first <= 1) {
        await leader.run("incr", "n");
        await inStep(nodes);
        for (const { node } of nodes) await node.checkpoint();
      }
      await inStep(nodes);
      const replica = replicaOf(nodes[1]);
      groups.peers.filtered.add("g0");
      markIncoming(replica.node.disk, smallOptions.dataDir);
      void replica.clusterRole.reopen();
      await until(() => nodes[1].node.status().appliedIndex === 0);
      return nodes[1];
    },
    /** The follower restarts, and halts at the first write that it has missed. */
    async halted(): Promise<TestNode> {
      await inStep(nodes);
      await nodes[1].node.close();
      await leader.run("set", "k", "v");
      using _ = vi.spyOn(StateMachine.prototype, "apply").mockImplementation(() => {
        throw new StrongroomError("FORMAT_RANGE");
      });
      nodes[1] = await open();
      await pause(300);
      expect(nodes[1].node.status().state).toBe("halted");
      return nodes[1];
    },
  };
}

test("empty store: the identity and the settings stay until the copy has caught up", async () => {
  const { leader, peers, emptied } = await openGroup();
  await leader.node.engine.users.configure(new Map([["protected-mode", "yes"]]));
  const { node } = await emptied();
  expect(node.engine.users.parameters.get("protected-mode")).toBe("yes");
  expect(node.engine.known?.identity.isClusterEnabled).toBe(false);
  expect(node.engine.known?.databaseCount).toBe(32);
  expect(node.engine.known?.sharedSettings.get("databases")).toBe("32");
  await leader.node.engine.identity.set(true);
  peers.filtered.clear();
  await until(() => node.engine.known?.identity.isClusterEnabled === true);
});

test("empty store: the slots stay, and the front ends learn of a missed migration", async () => {
  const { leader, follower, peers, emptied } = await openGroup();
  const { slots } = leader.node.engine;
  await slots.change([{ name: "owned", from: "", to: "0-99" }]);
  await inStep([leader, follower]);
  const seen = new Set<string | undefined>();
  const look = (): void => void seen.add(follower.node.engine.known?.slots.text);
  follower.node.engine.attach({ slotsChanged: look, replaced: look });
  await emptied();
  await slots.change([{ name: "owned", from: "0-99", to: "0-9" }]);
  peers.filtered.clear();
  await until(() => follower.node.cluster?.mayReadLocally === true);
  expect([...seen]).toEqual(["0-99", "0-9"]);
});

test("empty store: local reads end as soon as the old store closes", async () => {
  const { follower, emptied } = await openGroup();
  const { store } = replicaOf(follower);
  const close = store.close.bind(store);
  const answers = [follower.node.cluster?.mayReadLocally];
  vi.spyOn(store, "close").mockImplementation(() => {
    answers.push(follower.node.cluster?.mayReadLocally);
    return close();
  });
  await emptied();
  expect(answers).toEqual([true, false]);
});

test("empty store: it is not taken for an unencrypted database at level 1", async () => {
  const { leader, emptied } = await openGroup();
  const { node } = await emptied();
  const { featureLevel } = leader.node.status();
  expect(node.status()).toMatchObject({ encryption: true, featureLevel });
  const order = { prefixes: [Buffer.from("a")], urgent: false, now: false };
  await expect(node.erasure.erase(fresh(), order)).rejects.toThrow(notJoined);
});

test("empty store: the keyring file is not rebuilt from it", async () => {
  const { follower, emptied } = await openGroup();
  expect((await follower.node.keys.resync(fresh(), true)).steps).toEqual([]);
  await emptied();
  await expect(follower.node.keys.resync(fresh(), true)).rejects.toThrow(notJoined);
});

test("halt in the replay: a new process knows nothing, and trusts no other group", async () => {
  const { halted } = await openGroup();
  const member = await halted();
  using useList = vi.spyOn(ClusterTrust.prototype, "useList");
  await pause(300);
  expect(useList).toHaveBeenCalled();
  expect(useList.mock.contexts.some((one) => one === replicaOf(member).node.trust)).toBe(false);
  expect(member.node.engine.known).toBeNull();
});

describe.each(["emptied", "halted"] as const)("a member that has been %s", (state) => {
  test("serves no keys or functions, and reports no erasures", async () => {
    const { node } = await (await openGroup())[state]();
    expect(node.cluster?.mayReadLocally).toBe(false);
    expect(node.status().erasure).toBeUndefined();
  });

  test("measures no slots", { tags: "real-time" }, async () => {
    const { node } = await (await openGroup())[state]();
    await expect(measureSlots(node, 0)).rejects.toThrow(notJoined);
    await expect(sampleSlots(node)).rejects.toThrow(notJoined);
  });

  test("signs no proof that a key is unused", async () => {
    const group = await openGroup();
    expect((await group.follower.node.keys.proof(0)).clean).toBe(true);
    await expect((await group[state]()).node.keys.proof(0)).rejects.toThrow(notJoined);
  });

  test("tells a new machine nothing about the password or the backup", async () => {
    const group = await openGroup();
    const member = await group[state]();
    const machines = { local: { file: { state: "member" } }, list: async () => [] };
    using _ = vi.spyOn(NodeMachines, "of").mockReturnValue(machines as never);
    const ask = (at: TestNode) =>
      enrollmentCall.run(replicaOf(at), null, new AbortController().signal);
    expect((await ask(group.leader)).acceptsPassword).toBe(true);
    await expect(ask(member)).rejects.toThrow("PEER_BEHIND");
  });
});
