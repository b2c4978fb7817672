// Goal: a command is timed while it is applied, and reported with its own arguments, in any batch.
// The clock is not read if nobody listens or if the command is small and fast.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { openTestNode, testClient } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { commandNamed } from "../../state/commands/table.ts";
import type { Client } from "../api/client-api.ts";

async function timedNode() {
  const test = await openTestNode(new MemoryDisk());
  const { engine } = test.node;
  const { probe } = engine;
  const ran: string[] = [];
  const events = new Set<string>();
  const timed: Client["ran"] = (spec, ms, args) => {
    const copy = args();
    const words = Array.from({ length: copy.count }, (_, i) => copy.text(i).slice(0, 8));
    expect(ms).toBeGreaterThanOrEqual(0);
    ran.push([spec.name, ...words].join(" "));
  };
  // Every client of the test takes durations.
  const write = engine.write.bind(engine);
  const exec = engine.exec.bind(engine);
  engine.write = (client, ...rest) => write({ ...client, ran: timed }, ...rest);
  engine.exec = (client, ...rest) => exec({ ...client, ran: timed }, ...rest);
  engine.attach({ measured: (name) => events.add(name) });
  return { ...test, probe, events, ran: () => ran.splice(0) };
}

test("probe: by default, times commands that may be slow or have large arguments", async () => {
  const { node, run, exec, ran } = await timedNode();
  await run("set", "a", "1");
  await run("incr", "a");
  await run("mset", "b", "2", "c", "3");
  await run("set", "large", "x".repeat(70_000));
  await exec(["set", "a", "1"], ["get", "a"], ["bitcount", "a"], ["del", "c"]);
  await exec(["bitcount", "b"], ["get", "a"]);
  expect(ran()).toEqual([
    "mset b 2 c 3",
    "set large xxxxxxxx",
    "bitcount a",
    "del c",
    "bitcount b",
  ]);
  await node.close();
});

test("probe: with `timesAll`, times every command in its place of a batch", async () => {
  const { node, run, exec, ran, probe, events } = await timedNode();
  probe.timesAll = probe.monitoring = true;
  const { engine } = node;
  const client = testClient(new RespWriter(), () => {});
  const write = (name: string, ...args: string[]) =>
    engine.write(client, commandNamed(name)!, 0, Args.of(...args));
  write("set", "a", "1");
  write("incr", "a");
  const done = exec(["incr", "a"], ["get", "a"], ["set", "b", "x"]);
  write("append", "a", "!");
  await done;
  await run("set", "z", "9");
  expect(ran()).toEqual([
    "set a 1",
    "incr a",
    "incr a",
    "get a",
    "set b x",
    "append a !",
    "set z 9",
  ]);
  expect(events.has("aof-fsync-always")).toBe(true);
  await until(() => events.has("expire-cycle"));
  await node.close();
});

test("probe: a script in a transaction has only the arguments of its client", async () => {
  const { node, exec, ran } = await timedNode();
  await exec(["eval", "return 1", "1", "k"]);
  expect(ran()).toEqual(["eval return 1 1 k"]);
  await node.close();
});
