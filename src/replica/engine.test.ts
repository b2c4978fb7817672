// Goal: reads run at once while the log guarantees that no other node leads. Otherwise they wait
// for a barrier, unless the client accepts older data. An accepted write finds its pages.
// Method: a real node whose log loses this guarantee, or whose memory is suddenly full.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { openTestNode } from "../node/testing/harness.ts";
import { contents, hset, sadd, texts } from "../node/testing/large-collections.ts";
import { databasesOf } from "../node/testing/page-audit.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { RespWriter } from "../resp/writer.ts";
import { command, Rig } from "../state/machine/testing/rig.ts";
import type { Client } from "./api/client-api.ts";
import type { GroupEngine } from "./engine.ts";

test("engine: without the lead, reads wait for one barrier of the log", async () => {
  const { node } = await openTestNode(new MemoryDisk());
  const { engine } = node;
  const { log } = (engine as unknown as { deps: { log: object } }).deps;
  let ready = 0;
  const client: Client = {
    reply: new RespWriter(),
    closed: false,
    hasDeferredReads: false,
    completed: () => {},
    readReady: () => {
      ready++;
    },
  };
  expect(engine.mayRead(client)).toBe(true);
  let lead = (): void => {};
  const barrier = () => new Promise<void>((resolve) => (lead = resolve));
  Object.assign(log, { mayRead: false, barrier });
  expect(engine.mayRead(client)).toBe(false);
  await new Promise((resolve) => setImmediate(resolve));
  expect(ready).toBe(0);
  lead();
  await new Promise((resolve) => setImmediate(resolve));
  expect(ready).toBe(1);
  await node.close();
});

test.each(["all", "some"] as const)(
  "engine: writes keep their pages, with %s in memory",
  async (holds) => {
    const test = await openTestNode(new MemoryDisk());
    const engine = test.node.engine as GroupEngine;
    const { resident } = databasesOf(test.node);
    const { flusher } = (engine as unknown as { deps: { flusher: object } }).deps;
    const key = Buffer.from("h");
    resident.holds = holds;
    const isWhole = (): boolean =>
      resident.pages.isWhole(resident.lookup(1, key, 0, key.length, 0));
    await test.run(...(hset("h") as [string]));
    await test.run("hset", "h", "field", "value");
    expect(isWhole()).toBe(holds === "some");
    await test.node.checkpoint();
    const { bytes } = resident;
    const limit = bytes * 0.9;
    const reply = test.run("hset", "h", texts[0], "value");
    Object.defineProperty(flusher, "residentMax", { value: limit });
    engine.progressed();
    expect(resident.bytes).toBe(bytes);
    expect(await reply).toBe(":0\r\n");
    await test.node.checkpoint();
    engine.progressed();
    expect(resident.bytes).toBeLessThanOrEqual(limit);
    expect(isWhole()).toBe(false);
    await test.node.close();
  },
);

test("engine: a random read in a transaction does not change its SPOP", async () => {
  const disk = new MemoryDisk();
  const options = { flushBytes: 1 << 20, flushIntervalMs: 60_000 };
  const node = await openTestNode(disk, options);
  await node.run(...(sadd("s") as [string]));
  await node.exec(["spop", "s"], ["srandmember", "s"], ["spop", "s"]);
  // The restart applies the log again, without the reads.
  const again = await openTestNode(disk.fork({ kind: "kept" }), options);
  expect(contents(again)).toBe(contents(node));
  await again.node.close();
  await node.node.close();
});

test("engine: reads of collections keep no memory", async () => {
  const node = await openTestNode(new MemoryDisk());
  await node.run("hset", "h", "field", "value");
  for (let n = 0; n < 1000; n++) await node.run("hget", "h", "field");
  const { hashes } = databasesOf(node.node).collections;
  expect((hashes as unknown as { views: object[] }).views.length).toBeLessThan(10);
  await node.node.close();
});

test.for(["all", "some"] as const)(
  "engine: MGET and prefetches, with %s in memory",
  async (holds) => {
    const { node, run } = await openTestNode(new MemoryDisk(), { cacheBytes: 64 << 20 });
    const databases = databasesOf(node);
    const { resident } = databases;
    const long = "x".repeat(300_000);
    await run("mset", "short", "v", "long", long);
    await run("rpush", "list", "v");
    resident.holds = holds;
    const keys = Array(100).fill(["short", "list", "none"]).flat();
    expect(await run("mget", ...keys, "long")).toBe(
      `*301\r\n${"$1\r\nv\r\n$-1\r\n$-1\r\n".repeat(100)}$${long.length}\r\n${long}\r\n`,
    );
    resident.holds = holds;
    using prefetch = vi.spyOn(resident.source, "prefetch");
    databases.database(0).prefetch(
      texts.map((text) => Buffer.from(text.slice(0, 20))),
      0,
    );
    expect(prefetch.mock.calls.length > 0).toBe(holds === "some");
    await node.close();
  },
);

test("engine: MGET in a script costs the same, whatever is in memory", () => {
  const [all, some] = (["all", "some"] as const).map((holds) => {
    const rig = new Rig();
    rig.resident.holds = holds;
    const script = "return redis.call('mget', 'a', 'b')";
    const replies = rig.replies(1, command(0, "set", "a", "v"), command(0, "eval", script, "0"));
    return [replies, rig.machine.budget.used];
  });
  expect(all).toEqual(some);
});
