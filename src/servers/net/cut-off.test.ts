// Goal: a node that is cut off leaves no client waiting for events that it cannot see, even if no
// write is pending. A shorter outage, a handover and a full etcd close nobody.
// Method: three whole nodes in memory.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { replicaOf } from "../../backup/write/testing/rig.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { ServerGroup } from "./testing/server-group.ts";

async function waitingAt(node: number) {
  const group = await ServerGroup.open();
  const commands = ["hello 3; client tracking on; get k", "hello 3; client tracking on bcast"];
  commands.push("subscribe news", "get k", "subscribe +switch-master", "get k");
  const clients = await Promise.all(commands.map((command) => group.clientWith(node, command)));
  const popped = clients[3].call("blpop jobs 0");
  await pause(100);
  const closed = () => clients.map(({ destroyed }) => Number(destroyed)).join("");
  const answer = (answers: boolean): void => {
    group.cluster.group.answers = answers;
    for (const log of group.cluster.group.members) log.isRenewed = answers;
    group.cluster.group.changed();
  };
  return { group, clients, popped, closed, answer };
}

test.each([0, 1])("cut off: node %i closes its waiting clients, and takes no new", async (node) => {
  const { group, clients, closed, answer } = await waitingAt(node);
  answer(false);
  await pause(8000);
  expect(closed()).toBe("111100");
  for (const command of ["subscribe news", "psubscribe *", "client tracking on", "blpop jobs 0"])
    expect(await clients[5].call(command), command).toBe("CLUSTERDOWN");
  expect(await clients[5].call("subscribe +switch-master")).toBe("subscribe +switch-master 1");
  answer(true);
  await pause(1500);
  const subscriber = await group.clientWith(node, "subscribe news");
  expect(await group.connect(2).call("rpush jobs 1; llen jobs; publish news 1")).toBe("1 1 1");
  await until(() => subscriber.pushes.length > 0);
});

test.each([0, 1])("cut off: node %i trusts no earlier login until it is back", async (node) => {
  const { group, answer } = await waitingAt(node);
  await group.clientWith(0, "acl setuser app on >old ~* +@all; acl setuser gone on >p ~* +@all");
  const logins = ["auth app old; readonly", "auth gone p"];
  const [pooled, revoked] = await Promise.all(logins.map((one) => group.clientWith(node, one)));
  await group.clientWith(0, "acl setuser app resetpass >new");
  answer(false);
  const { log } = replicaOf(group.nodes[0]);
  const back = Promise.withResolvers<void>();
  vi.spyOn(log, "barrier").mockReturnValue(back.promise);
  await pause(8000);
  for (const command of ["slowlog len", "config get timeout", "acl list", "get k"])
    expect(await pooled.call(command), command).toBe("CLUSTERDOWN");
  expect(await pooled.call("ping; select 0; role")).toMatch(/^PONG OK (master|slave)/);
  back.resolve();
  answer(true);
  await pause(1500);
  await group.clientWith(2, "acl deluser gone");
  expect(await pooled.call("slowlog reset; readwrite; incr n")).toBe("OK OK 1");
  expect(await revoked.call("slowlog len")).toBe("closed");
});

test("cut off: so does a follower that reaches only etcd", async () => {
  const { group, closed } = await waitingAt(1);
  group.isolate(1);
  await pause(7000);
  expect(closed()).toBe("111100");
});

test("cut off: the end of a link ends caches, waits, and commands in flight", async () => {
  const { group, clients, popped } = await waitingAt(1);
  const unused = group.connect(1);
  await unused.call("pubsub numpat");
  group.isolate(1);
  const replies = Promise.all([clients[5].call("incr n"), unused.call("incr n")]);
  await pause(4100);
  expect([clients[0].pushes[0], clients[0].destroyed]).toEqual(["invalidate", false]);
  expect(await group.connect(0).call("rpush jobs 1; llen jobs")).toBe("1 1");
  expect([await popped, await replies]).toEqual(["closed", ["closed", "CLUSTERDOWN"]]);
});

test.each([0, 1])("cut off: a write in doubt closes the blocked clients at %i", async (node) => {
  const { group, clients, closed, answer } = await waitingAt(node);
  onTestFinished(() => answer(true));
  group.cluster.group.answers = false;
  void clients[5].call("incr n");
  await pause(4500);
  expect(closed()).toBe("000000");
  await pause(1000);
  expect(closed()).toBe("000101");
});

test.each([0, 1, 2])(
  "handover: node %i drops caches, and keeps the time of waits",
  async (node) => {
    const { group, clients, closed } = await waitingAt(node);
    const beginMs = performance.now();
    const waits = ["blpop empty 3", "xread block 3000 streams empty $"].map(async (command) => {
      const reply = await group.connect(node).call(command);
      return `${reply} after ${Math.round((performance.now() - beginMs) / 1000)} s`;
    });
    await pause(2000);
    await group.handOver(1);
    expect(await Promise.all(waits)).toEqual(["null after 3 s", "null after 3 s"]);
    expect([clients[0].pushes[0], closed()]).toEqual(["invalidate", "000000"]);
  },
);

test.each([0, 1])("cut off: caches at node %i end with the leader's lease", async (node) => {
  const { clients, popped, closed, answer, group } = await waitingAt(node);
  answer(false);
  await until(() => group.nodes[0].node.cluster?.isStalled === true);
  await pause(10);
  expect(clients.slice(0, 2).map(({ pushes }) => pushes[0])).toEqual(["invalidate", "invalidate"]);
  await pause(2000);
  answer(true);
  await pause(6000);
  expect(closed()).toBe("000000");
  for (const { pushes } of clients) pushes.length = 0;
  await group.connect(2).call("rpush jobs 1; publish news 1");
  await until(() => clients[1].pushes.length > 0 && clients[2].pushes.length > 0);
  expect(await popped).toBe("jobs 1");
});

test.each([0, 1])("cut off: a full etcd closes nobody at node %i", async (node) => {
  const { group, closed } = await waitingAt(node);
  for (const log of group.cluster.group.members)
    Object.assign(log, { space: { ...log.space, isFull: true }, isRenewed: false });
  await pause(10_000);
  expect(group.nodes[node].node.cluster?.reachesLeader).toBe(false);
  expect(closed()).toBe("000000");
});

test("cut off: a follower that halts drops the caches of its READONLY clients", async () => {
  const group = await ServerGroup.open();
  const client = await group.clientWith(1, "hello 3; readonly; client tracking on; get k");
  replicaOf(group.nodes[1]).applier.halt(new Error("a fault"));
  await pause(10);
  expect(client.pushes).toEqual(["invalidate"]);
});
