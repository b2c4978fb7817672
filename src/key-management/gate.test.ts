// Goal: a key change that would halt any running node is refused, whichever node receives it, and
// a node that is down or halted does not prevent a rotation.
// @module-tag virtual-time
// @module-tag slow
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { closeAll, TestCluster } from "../cluster/testing/nodes.ts";
import { replicaOf } from "../node/restore/testing/rig.ts";
import { fresh, type TestNode } from "../node/testing/harness.ts";
import { interceptCall } from "../node/testing/local-peers.ts";
import { until } from "../platform/testing/wait.ts";
import { gateCalls } from "./gate.ts";
import { KeyRequests } from "./requests.ts";
import { Rotation } from "./rotation.ts";
import { Providers } from "./testing/providers.ts";

let cluster: TestCluster;
/** The first one is the leader. */
let nodes: TestNode[];
let keksOfC: Providers;

beforeEach(async () => {
  cluster = new TestCluster();
  keksOfC = new Providers();
  nodes = [];
  for (const name of ["a", "b", "c"]) {
    const { open: openKek } = name === "c" ? keksOfC : new Providers();
    const keks = name === "c" ? ["test:1"] : ["test:1", "test:2"];
    nodes.push(await cluster.open(name, { keks }, { openKek }));
  }
});
afterEach(() => closeAll(nodes));

const rotate = (without: string[] = []) =>
  nodes[1].node.keys.rotate(fresh(), "storage", 0, without);

test.each(["a", "c"])("gate: no key changes while %s cannot save its keyring", async (name) => {
  const { keys } = nodes[1].node;
  const old = keys.keyring().active.log;
  await keys.rotate(fresh(), "log", 0);
  await until(() =>
    nodes.every((one) => replicaOf(one).node.keeper.document.keys.get(old)?.state !== "active"),
  );
  const { last } = cluster.group;
  cluster.disks.get(name)?.fail("create", "EROFS", Infinity, (path) => /encryption/.test(path));
  const changes = [
    rotate,
    () => keys.fence(fresh(), old),
    () => keys.retire(fresh(), old),
    () => keys.addKek(fresh(), "test:3"),
    () => keys.removeKek(fresh(), "test:2"),
    () => new Rotation(new KeyRequests(replicaOf(nodes[0]))).because("age", "log"),
  ];
  for (const change of changes)
    await expect(change()).rejects.toThrow(`[ADMIN_GATE_SIDECAR_UNUSABLE] node ${name}`);
  expect(cluster.group.last).toBe(last);
  cluster.disks.get(name)?.clearFaults();
  expect((await rotate()).changed).toBe(true);
});

test("gate: a key that a follower cannot unwrap is never proposed", async () => {
  const { last } = cluster.group;
  await expect(rotate(["test:1"])).rejects.toThrow("[KEK_WRONG] node c");
  Object.assign(keksOfC.made.get("test:1") as object, { gone: true });
  await expect(rotate()).rejects.toThrow("[KEK_DENIED] node c");
  expect(cluster.group.last).toBe(last);
});

test("gate: a node that declines the check is asked again, and never skipped", async () => {
  let refusals = 3;
  interceptCall(replicaOf(nodes[0]).node.peers, gateCalls[0], (send) =>
    refusals-- > 0 ? Promise.reject(new StrongroomError("PEER_BEHIND")) : send(),
  );
  expect((await rotate()).changed).toBe(true);
  refusals = Infinity;
  await expect(rotate()).rejects.toThrow("CONTROL_MEMBER_INCAPABLE");
});

test("gate: a halted node does not prevent a rotation", async () => {
  cluster.disks.get("c")?.fail("create", "EROFS", Infinity);
  replicaOf(nodes[2]).applier.halt(new Error("the disk is read-only"));
  expect((await rotate()).changed).toBe(true);
});

test("gate: a rotation waits until a silent node is declared dead", async () => {
  const calls = vi.spyOn(replicaOf(nodes[0]).node.peers, "atNode");
  cluster.peers.unreachable.add("c");
  const rotated = rotate();
  await until(() => calls.mock.calls.filter(([{ nodeId }]) => nodeId === "c").length > 1);
  await cluster.kill(nodes[2]);
  expect((await rotated).changed).toBe(true);
});

test("gate: a change whose first reply was lost is reported as a change", async () => {
  const request = fresh();
  const { peers } = replicaOf(nodes[1]).node;
  const send = peers.atLeader.bind(peers) as (...args: unknown[]) => Promise<unknown>;
  vi.spyOn(peers, "atLeader").mockImplementationOnce(async (...args) => {
    await send(...args);
    return send(...args);
  });
  expect((await nodes[1].node.keys.rotate(request, "peer", 0)).changed).toBe(true);
  expect((await nodes[1].node.keys.rotate(request, "peer", 0)).changed).toBe(false);
});

test("gate: no key changes while a running node cannot be asked", async () => {
  cluster.peers.unreachable.add("c");
  await expect(rotate()).rejects.toThrow("c: it is running, but unreachable");
  expect(nodes[0].node.keys.keyring().keys).toHaveLength(4);
});

test("gate: no key changes while a follower has no KEK", async () => {
  replicaOf(nodes[2]).node.kekSet.remove("test:1");
  await expect(rotate()).rejects.toThrow("[ADMIN_GATE_KEK_MISSING] node c");
});

test("gate: a follower zeroes the key that it has unwrapped as a trial", async () => {
  const unwrap = vi.spyOn(keksOfC.made.get("test:1") ?? expect.unreachable(), "unwrap");
  await rotate();
  expect(await unwrap.mock.results[0].value).toEqual(Buffer.alloc(32));
});
