// Goal: KEYS and RANDOMKEY on a large node let other clients run, and still reply with the keys of
// one moment.
// Method: stop a listing between two of its steps, change the data, and let it continue.
// @module-tag virtual-time
// @module-tag slow
import { afterEach, expect, test, vi } from "vitest";
import { openTestNode, testClient } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryPageCache } from "../../platform/testing/memory-page-cache.ts";
import { pause, until } from "../../platform/testing/wait.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { call } from "../api/call.ts";
import { DiskWait } from "../api/disk-wait.ts";
import { ExpiryCycle } from "../records/active-expiry.ts";
import { NodeKeyCatalog } from "../records/key-catalog.ts";
import type { Replica } from "../replica.ts";
import { KeyListing } from "./key-listing.ts";

afterEach(() => void vi.restoreAllMocks());

const named = (prefix: string, length = 40): string[] =>
  Array.from({ length }, (_, n) => `${prefix}:${n}`);

async function filled(isCached = false) {
  const disk = new MemoryDisk();
  const options = { cacheBytes: 64 << 20, flushBytes: 8 << 20, segmentBytes: 16 << 20 };
  const { node, run } = await openTestNode(disk, options);
  const set = (names: string[]) => run("mset", ...names.flatMap((name) => [name, "v"]));
  await set(named("a:first"));
  for (const prefix of named("other", isCached ? 66 : 3)) await set(named(prefix, 1000));
  await set(named("a:last"));
  await node.checkpoint();
  if (!isCached) await node.engine.evictAll();
  const replica: Replica = Reflect.get(node, "replica");
  const send = async (db: number, name: string, ...words: string[]): Promise<string[]> => {
    const reply = await call(node.engine, commandNamed(name)!, db, Args.of(...words));
    return [reply ?? []].flat().map(String).sort();
  };
  /** Runs `change` after the third step of the next listing. */
  const interrupt = (change: () => Promise<unknown>): void => {
    const { step } = KeyListing.prototype;
    const { scheduler } = replica.node;
    let steps = 0;
    vi.spyOn(KeyListing.prototype, "step").mockImplementation(function (this: KeyListing, from) {
      if (++steps === 3)
        vi.spyOn(scheduler, "yieldNow").mockImplementationOnce(async () => void (await change()));
      return step.call(this, from);
    });
  };
  return { disk, node, run, send, interrupt, replica };
}

test.for(["on disk", "cached", "evicted meanwhile"])(
  "listing: keys that are %s are returned as of one moment",
  async (where) => {
    const { node, run, send, interrupt, replica } = await filled(where !== "on disk");
    vi.spyOn(ExpiryCycle.prototype, "step").mockReturnValue(0);
    for (const name of named("a:brief")) await run("set", name, "v", "px", "2000");
    interrupt(async () => {
      for (const name of named("last")) await run("rename", `a:${name}`, `a:new:${name}`);
      await pause(2000);
      await node.checkpoint();
      if (where !== "cached") await node.engine.evictAll();
    });
    const expected = [...named("a:first"), ...named("a:new:last")].sort();
    expect(await send(0, "keys", "a:*")).toEqual(expected);
    expect(replica.databases.resident.changeObservers.size).toBe(0);
    await node.close();
  },
);

test("listing: neither the disk nor the number of keys makes it block or fail", async () => {
  const { disk, node, send } = await filled();
  const pageCache = new MemoryPageCache();
  disk.pageCache = pageCache;
  node.engine.settings.set("work-budget", "200000");
  expect(await send(0, "keys", "a:*")).toHaveLength(80);
  expect(pageCache.blockingReads).toBe(0);
  const [reply] = await send(0, "keys", `*[${"x".repeat(5000)}]`);
  expect(reply).toContain("REQUEST_TOO_LONG");
  await node.close();
});

test("listing: it starts again after SWAPDB", async () => {
  const { node, run, send, interrupt } = await filled();
  await send(1, "set", "a:swapped", "v");
  interrupt(() => run("swapdb", "0", "1"));
  expect(await send(0, "keys", "a:*")).toEqual(["a:swapped"]);
  await node.close();
});

test("listing: it ends when its client is gone", async () => {
  const { node, interrupt } = await filled();
  const client = testClient(new RespWriter(), () => {});
  const wait = new DiskWait(() => {});
  interrupt(async () => Object.assign(client, { closed: true }));
  node.engine.read(commandNamed("keys")!, 0, Args.of("*"), client.reply, client, null, wait);
  await until(() => !wait.isWaiting);
  expect(KeyListing.prototype.step).toHaveBeenCalledTimes(3);
  await node.close();
});

test("listing: RANDOMKEY in a small database does not search a large index at once", async () => {
  const { node, send, replica } = await filled();
  await send(1, "mset", "one", "v", "two", "v");
  vi.spyOn(NodeKeyCatalog.prototype, "indexRecords", "get").mockReturnValue(10_000_000);
  const searches = vi.spyOn(replica.store, "random");
  const drawn: string[] = [];
  for (let n = 0; n < 30; n++) drawn.push(...(await send(1, "randomkey")));
  expect(new Set(drawn)).toEqual(new Set(["one", "two"]));
  expect(await send(2, "randomkey")).toEqual([]);
  expect(searches).not.toHaveBeenCalled();
  expect(await send(0, "randomkey")).toHaveLength(1);
  expect(searches).toHaveBeenCalled();
  await node.close();
});

test.for([["dbsize"], ["scan", "0"], ["randomkey"], ["keys", "x"]])(
  "listing: %s lets others run while many unflushed keys enter the index",
  async ([name, ...words]) => {
    const { node, run, send, replica } = await filled();
    for (const prefix of named("new", 20))
      await run("mset", ...named(prefix, 1000).flatMap((key) => [key, "v"]));
    const yields = vi.spyOn(replica.node.scheduler, "yieldNow");
    const { store } = replica;
    const markPending = store.markPending.bind(store);
    const turns = new Set<number>();
    store.markPending = (...mark) => {
      turns.add(yields.mock.calls.length);
      markPending(...mark);
    };
    await send(0, name, ...words);
    expect(turns.size).toBe(3);
    expect(await send(0, "dbsize")).toEqual(["23080"]);
    expect((await send(0, "keys", "new:*")).length).toBe(20_000);
    await node.close();
  },
);
