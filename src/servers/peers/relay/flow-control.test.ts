// Goal: a follower reports every byte that it receives, so the leader's window never shrinks.
// Commands that wait for a busy leader count towards the memory of clients on both nodes.
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { until } from "../../../platform/testing/wait.ts";
import { PeerStream } from "../stream.ts";
import { RelayPair } from "../testing/relay-pair.ts";

test("relay: every byte that is sent returns as credit, so no connection runs dry", async () => {
  const send = vi.spyOn(PeerStream.prototype, "send");
  const consumed = vi.spyOn(PeerStream.prototype, "consumed");
  onTestFinished(() => void vi.restoreAllMocks());
  const pair = new RelayPair();
  const client = pair.follower.connect();
  const lines = ["hello 3", "client tracking on", "get a", "setrange a 300000 x", "get a"];
  for (const line of [...lines, "select 1", "multi", "incr b", "exec"]) {
    client.send(line);
    await pair.settle();
  }
  const sentBytes = Buffer.concat(send.mock.calls.flat()).length;
  expect(sentBytes).toBeGreaterThan(300_000);
  expect(consumed.mock.calls.reduce((sum, [bytes]) => sum + bytes, 0)).toBe(sentBytes);
});

test("relay: commands that wait for a busy leader are counted, and then run in order", async () => {
  const pair = new RelayPair();
  const { leader, follower } = pair;
  leader.engine.busy = true;
  const client = follower.connect();
  let replies = "";
  for (let n = 1; client.transport.reading; n++) {
    client.send(`*3\r\n$6\r\nappend\r\n$1\r\nk\r\n$200000\r\n${"v".repeat(200_000)}`);
    replies += `:${n * 200_000}\r\n`;
    await pair.settle();
  }
  expect(leader.redis.eviction.bytes + follower.redis.eviction.bytes).toBeGreaterThan(400_000);
  leader.engine.busy = false;
  leader.engine.report((observer) => observer.ready?.());
  await pair.settle();
  expect(client.transport.sent()).toBe(replies);
  expect(leader.redis.eviction.bytes).toBeLessThan(1000);
});

test("relay: writes that wait for a busy leader move to the next one in a handover", async () => {
  const pair = new RelayPair();
  pair.leader.engine.busy = true;
  const clients = [pair.leader.connect(), pair.follower.connect()];
  for (const [n, client] of clients.entries()) client.send(`incr ${n}`, `incr ${n}`);
  await pair.settle();
  pair.views[0].handOver();
  for (const view of pair.views) view.lead(1);
  await pair.settle();
  await pair.settle();
  for (const { transport } of clients) expect(transport.sent()).toBe(":1\r\n:2\r\n");
});

test("relay: a long command counts only once while it is being sent", async () => {
  const pair = new RelayPair();
  pair.follower.redis.eviction.bytesMax = 2_500_000;
  const client = pair.follower.connect();
  client.send("get k");
  await pair.settle();
  client.send("*3\r\n$3\r\nset\r\n$1\r\nk\r\n$2000000");
  client.send("v".repeat(2_000_000));
  await pair.settle();
  expect(client.transport.sent()).toBe("$-1\r\n+OK\r\n");
});

test.for([
  { node: "leader", hold: "backpressure" },
  { node: "follower", hold: "backpressure" },
  { node: "leader", hold: "a pause" },
  { node: "follower", hold: "a pause" },
] as const)("blocking: a client that leaves the $node during $hold takes nothing", async (each) => {
  const pair = new RelayPair();
  const { engine } = pair.leader;
  const write = vi.spyOn(engine, "write").mockReturnValue("proposed");
  const admin = pair.leader.connect();
  if (each.hold === "backpressure") engine.busy = true;
  else admin.call("client pause 100000 write");
  const leaving = pair[each.node].connect();
  const staying = pair[each.node].connect();
  for (const client of [leaving, staying]) client.send("blpop jobs 0");
  await pair.settle();
  // A socket that is not reading does not report the end of its input.
  expect(leaving.transport.reading).toBe(true);
  leaving.connection.inputEnded();
  await pair.settle();
  engine.busy = false;
  engine.report((observer) => observer.ready?.());
  admin.call("client unpause");
  await pair.settle();
  expect(write).toHaveBeenCalledOnce();
  expect(leaving.transport.ended || leaving.transport.destroyed).toBe(true);
});

test("blocking: a client that leaves during an election takes nothing", async () => {
  const pair = new RelayPair();
  const write = vi.spyOn(pair.leader.engine, "write").mockReturnValue("proposed");
  pair.views[1].lead(null);
  const leaving = pair.follower.connect();
  const staying = pair.follower.connect();
  for (const client of [leaving, staying]) client.send("blpop jobs 0");
  await pair.settle();
  expect(leaving.transport.reading).toBe(true);
  leaving.connection.inputEnded();
  pair.views[1].lead(0);
  await until(async () => {
    await pair.settle();
    return write.mock.calls.length > 0;
  });
  await pair.settle();
  expect(write).toHaveBeenCalledOnce();
  expect(leaving.transport.ended || leaving.transport.destroyed).toBe(true);
});

test("relay: commands that the leader has only buffered do not count as answered", async () => {
  const pair = new RelayPair();
  const { engine, redis } = pair.leader;
  engine.busy = true;
  const client = pair.follower.connect();
  for (const line of ["incr k", "incr k", "ping"]) {
    client.send(line);
    await pair.settle();
  }
  // Progress can be reported at any moment, even just as the wait ends.
  vi.spyOn(engine, "changesNothing").mockImplementationOnce(() => {
    for (const connection of redis.clients.values()) connection.turn();
    return false;
  });
  engine.busy = false;
  engine.report((observer) => observer.ready?.());
  pair.leader.host.settle();
  await pair.settle();
  expect(client.transport.sent()).toBe(":1\r\n:2\r\n+PONG\r\n");
});

/** A pair whose leader is busy, and has not replied to more than 16 MiB of relayed commands. */
async function overloaded(): Promise<RelayPair> {
  const pair = new RelayPair();
  pair.leader.engine.busy = true;
  pair.follower.connect().send("*3\r\n$3\r\nset\r\n$1\r\nv\r\n$17000000", "v".repeat(17_000_000));
  await pair.settle();
  return pair;
}

test("relay: an overloaded leader gets one batch at a time from each client", async () => {
  const pair = await overloaded();
  const client = pair.follower.connect();
  client.send("incr k", "incr k");
  await pair.settle();
  expect(client.transport.reading).toBe(false);
  pair.leader.engine.busy = false;
  pair.leader.engine.report((observer) => observer.ready?.());
  await pair.settle();
  expect(client.transport.sent()).toBe(":1\r\n:2\r\n");
  client.send("incr k");
  expect(client.transport.reading).toBe(true);
});

test("relay: clients that have left do not count as overload", async () => {
  const pair = await overloaded();
  for (const connection of pair.follower.redis.clients.values()) connection.gone();
  const client = pair.follower.connect();
  client.send("incr k");
  await pair.settle();
  expect(client.transport.reading).toBe(true);
});

test("relay: during an overload, a client can send a whole pipeline before it reads", async () => {
  const pair = await overloaded();
  const { engine } = pair.leader;
  vi.spyOn(engine, "read").mockImplementation((_spec, _db, _args, reply) => {
    reply.simple("v".repeat(200_000));
    return "answered";
  });
  const client = pair.follower.connect();
  client.transport.stuck = true;
  for (let n = 0; n < 6; n++) {
    client.send("get k");
    await pair.settle();
    expect(client.transport.reading).toBe(true);
  }
});
