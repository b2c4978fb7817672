// Goal: the latency of a read includes the time that it has waited, unless its client caused that.
// Method: a real node and real sockets. The tests check only lower bounds and counts, which a slow
// machine cannot change.
// @module-tag real-time
import { once } from "node:events";
import { afterEach, beforeEach, expect, test } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { ReadLatency } from "../redis/read-latency.ts";
import { Rig, read } from "./testing/rig.ts";

const rig = new Rig();
let opened: TestNode;
beforeEach(async () => {
  opened = await openTestNode(new MemoryDisk());
  await rig.serve({ engine: opened.node.engine });
});
afterEach(async () => {
  await rig.end();
  await opened.node.close();
});

const get = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n";
const durations = () => rig.listening.redis.readLatency.durations;

test("read latency: it includes a stall of the event loop", { tags: "addon" }, async () => {
  const socket = await rig.open();
  socket.write(get);
  rig.listening.redis.host.block(60);
  await read(socket, 5);
  expect(durations().count).toBe(1);
  expect(durations().sumMs).toBeGreaterThan(40);
});

test("read latency: it includes a pause, for each read of a pipeline", async () => {
  const socket = await rig.open();
  socket.write(`${get}${get}CLIENT PAUSE 60\r\n${get}SET k v\r\n${get}`);
  await read(socket, 32);
  expect(durations().count).toBe(4);
  expect(durations().sumMs).toBeGreaterThan(40);
});

test("read latency: a read behind the client's own blocking command is not timed", async () => {
  const waiter = await rig.open();
  const pusher = await rig.open();
  waiter.write(`BLPOP list 0\r\n${get}`);
  await until(() => [...rig.listening.redis.clients.values()].some(({ blocked }) => blocked));
  pusher.write("RPUSH list v\r\n");
  await once(pusher, "data");
  await read(waiter, 26);
  expect(durations().count).toBe(0);
});

test("read latency: a busy node samples, and the weights make up for it", () => {
  const latency = new ReadLatency(rig.listening.redis.host.clock);
  const arrivals = Array.from({ length: 2560 }, () => latency.arrivalAt({}, 1000) ?? []).flat();
  expect(arrivals).toHaveLength(74);
  expect(arrivals.reduce((sum, { weight }) => sum + weight, 0)).toBe(2560);
  expect(latency.arrivalAt({}, 1100)?.weight).toBe(1);
});
