// Goal: `maxmemory` bounds the data. Each policy evicts the right keys, also from disk, and writes
// get OOM only if nothing can be evicted.
// Method: a node on an in-memory disk, with a clock that the test moves.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test, vi } from "vitest";
import { movableClock } from "../backup/write/testing/rig.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { sized } from "../platform/testing/sized.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { Victims } from "../replica/eviction/victims.ts";
import { defaultPolicy } from "../state/keyspace/resident/access.ts";
import { SegmentStore } from "../storage/store/segments/store.ts";
import { openTestNode } from "./testing/harness.ts";
import { databasesOf } from "./testing/page-audit.ts";

/** With its overhead, each key counts about 1,000 bytes. */
const value = "v".repeat(836);
const limit = 200_000;
const oom = "-OOM command not allowed when used memory > 'maxmemory'.\r\n";

async function start(name: string, disk = new MemoryDisk(), options = {}) {
  const { clock, pass } = movableClock();
  const opened = await openTestNode(disk, options, clock);
  const { engine } = opened.node;
  onTestFinished(() => opened.node.close());
  const limitTo = (bytesMax: number): void =>
    engine.setAccessPolicy({ ...defaultPolicy, name, counts: name.endsWith("lfu"), bytesMax });
  limitTo(limit);
  const { run } = opened;
  const each = (count: number, step: (n: number) => Promise<string>): Promise<string[]> =>
    Promise.all(Array.from({ length: count }, (_, n) => step(n)));
  return {
    ...opened,
    engine,
    each,
    limitTo,
    fill: (prefix: string, count: number, ...options: string[]) =>
      each(count, (n) => run("set", `${prefix}${n}`, value, ...options)),
    left: async (prefix: string, count: number): Promise<number> =>
      (await each(count, (n) => run("exists", `${prefix}${n}`))).filter((r) => r[1] === "1").length,
    settled: (bytes = limit) => until(() => engine.statistics.dataSize().bytes <= bytes),
    later: pass,
  };
}

test("eviction: the size is the same before a flush, after it, and after a restart", async () => {
  const disk = new MemoryDisk();
  const { run, fill, engine, node } = await start("noeviction", disk);
  await fill("a", 50);
  await engine.checkpoint();
  await fill("a", 20);
  await run("del", "a30", "a31");
  const { bytes } = engine.statistics.dataSize();
  expect(bytes / 48).toBeGreaterThan(950);
  expect(bytes / 48).toBeLessThan(1050);
  await engine.checkpoint();
  expect(engine.statistics.dataSize().bytes).toBe(bytes);
  await node.close();
  const again = await start("noeviction", disk);
  expect(again.engine.statistics.dataSize().bytes).toBe(bytes);
  await again.run("flushall");
  expect(again.engine.statistics.dataSize().bytes).toBe(0);
});

test("eviction: noeviction refuses what may add data, until something is deleted", async () => {
  const { run, exec, fill, each } = await start("noeviction");
  await each(150, (n) => run("hset", "paged", `f${n}`, value));
  await fill("a", 100);
  expect(await run("set", "more", "1")).toBe(oom);
  expect(await exec(["del", "a0"], ["incr", "n"])).toMatch(/^-EXECABORT.*OOM/);
  expect(await run("get", "a0")).toContain(value);
  const script = "return redis.call('incr', 'n')";
  expect(await run("eval", script, "0")).toMatch(/^-OOM/);
  expect(await run("eval", "#!lua\nreturn 1", "0")).toMatch(/^-OOM/);
  expect(await run("eval", "return 1", "0")).toBe(":1\r\n");
  expect(await run("eval", `#!lua flags=allow-oom\n${script}`, "0")).toBe(":1\r\n");
  expect(await run("eval", `redis.call('del', 'a1') ${script}`, "0")).toBe(":2\r\n");
  await run("del", "paged");
  await until(async () => (await run("set", "more", "1")) === "+OK\r\n");
});

test("size: with many unflushed keys, a sample of them gives a close estimate", {
  tags: "slow",
}, async () => {
  const { run, each, engine, limitTo } = await start("noeviction", new MemoryDisk(), {
    cacheBytes: 64 << 20,
    flushIntervalMs: 3_600_000,
  });
  limitTo(0);
  const write = (step: number) =>
    each(12, (part) => {
      const keys = Array.from({ length: 1000 }, (_, n) => `k${(part * 1000 + n) * step}`);
      return run("mset", ...keys.flatMap((key, n) => [key, "v".repeat(n % 50)]));
    });
  await write(1);
  const ofNewKeys = engine.statistics.dataSize().bytes;
  await engine.checkpoint();
  expect(engine.statistics.dataSize().bytes).toBe(ofNewKeys);
  await write(2);
  const lookUps = vi.spyOn(SegmentStore.prototype, "lengthOf");
  onTestFinished(() => lookUps.mockRestore());
  const { bytes } = engine.statistics.dataSize();
  expect(lookUps.mock.calls.length).toBeLessThan(4200);
  await engine.checkpoint();
  expect(bytes / engine.statistics.dataSize().bytes).toBeCloseTo(1, 1);
});

test("size: enforcing the limit looks up a bounded number of unflushed keys", {
  tags: "slow",
}, async () => {
  const options = { cacheBytes: 256 << 20, flushIntervalMs: 3_600_000 };
  const { run, each, limitTo } = await start("noeviction", new MemoryDisk(), options);
  limitTo(0);
  await each(48, (part) =>
    run("mset", ...Array.from({ length: 1000 }, (_, n) => [`k${part}:${n}`, "v"]).flat()),
  );
  const lookUps = vi.spyOn(SegmentStore.prototype, "lengthOf");
  onTestFinished(() => lookUps.mockRestore());
  limitTo(limit);
  expect(await run("set", "more", "1")).toBe(oom);
  expect(lookUps.mock.calls.length).toBeGreaterThan(30_000);
  expect(lookUps.mock.calls.length).toBeLessThan(34_000);
});

test.for(["allkeys-lru", "allkeys-lfu"])(
  "eviction: %s keeps the keys in use",
  { tags: "slow" },
  async (name) => {
    const { run, fill, each, left, settled, later, engine } = await start(name);
    await fill("hot", 20);
    for (let round = 0; round < 12; round++) {
      later(2000);
      await fill(`cold${round}:`, 50);
      // Half of the rounds read from disk.
      if (round % 2 === 0) await engine.evictAll();
      later(2000);
      await each(20, (n) => run("get", `hot${n}`));
      await settled();
    }
    expect(await left("hot", 20)).toBe(20);
    expect(engine.statistics.dataSize().bytes).toBeGreaterThan(limit * 0.9);
    expect(`:${620 - engine.statistics.counters().evictedKeys}\r\n`).toBe(await run("dbsize"));
  },
);

/** A cache that is large enough to be sampled. Every tenth of its 3,000 keys is in use. */
async function startLargeCache(name: string) {
  const cache = await start(name, new MemoryDisk(), { cacheBytes: 64 << 20 });
  const { run, each, engine, limitTo, later, settled } = cache;
  limitTo(4_000_000);
  await cache.fill("kept", 300);
  await each(2700, (n) =>
    n % 9 === 0
      ? run("set", `hot${n / 9}`, value, "EX", "9000")
      : run("set", `cold${n}`, value, "EX", "1000"),
  );
  await engine.checkpoint();
  later(5000);
  /** Evicts a tenth of the keys. @returns the number of records that this has read. */
  const shrink = async (): Promise<number> => {
    using reads = vi.spyOn(SegmentStore.prototype, "get");
    for (let bytes = 3_000_000; bytes >= 2_700_000; bytes -= 20_000) {
      limitTo(bytes);
      await settled(bytes);
    }
    return reads.mock.calls.length;
  };
  return { ...cache, shrink, use: () => each(300, (n) => run("get", `hot${n}`)) };
}

test.for(["allkeys-lru", "allkeys-lfu", "volatile-lru", "volatile-ttl"])(
  "eviction: %s reads no victim from the store while all keys are in memory",
  async (name) => {
    const { use, shrink, left, engine } = await startLargeCache(name);
    await use();
    expect(await shrink()).toBe(0);
    expect(await left("hot", 300)).toBe(300);
    expect((await left("kept", 300)) === 300).toBe(name.startsWith("volatile"));
    expect(engine.statistics.dataSize().bytes).toBeGreaterThan(2_650_000);
  },
);

test("eviction: the keys in memory are not sampled while older ones are on disk", async () => {
  const { run, each, use, shrink, left, engine } = await startLargeCache("allkeys-lru");
  await engine.evictAll();
  await use();
  await each(1500, (n) => run("get", `cold${n}`));
  expect(await shrink()).toBeGreaterThan(0);
  expect(await left("hot", 300)).toBe(300);
});

test("eviction: keys without an access time are ranked by their last write", async () => {
  const { fill, shrink, left, engine, node } = await startLargeCache("allkeys-lru");
  await fill("hot", 300);
  await engine.checkpoint();
  // As after a restart.
  const { entries } = databasesOf(node).resident;
  for (let id = 1; id <= entries.top; id++) entries.setAccess(id, 0);
  await shrink();
  expect(await left("hot", 300)).toBe(300);
});

/** Keeps encoded records out of the store. @returns a function that lets them in. */
function holdFlushes(): () => void {
  const { promise, resolve } = Promise.withResolvers<void>();
  const { flush } = SegmentStore.prototype;
  const slow = vi.spyOn(SegmentStore.prototype, "flush");
  onTestFinished(() => {
    resolve();
    slow.mockRestore();
  });
  slow.mockImplementation(function (this: SegmentStore, ...args) {
    return promise.then(() => flush.apply(this, args));
  });
  return resolve;
}

test.for(["lru", "lfu", "lrm", "random", "ttl"])(
  "eviction: volatile-%s keeps a key that lost its expiry, while that change is being flushed",
  async (order) => {
    const options = { cacheBytes: 64 << 20, flushBytes: 1 << 20, flushIntervalMs: 3_600_000 };
    const cache = await start(`volatile-${order}`, new MemoryDisk(), options);
    const { run, fill, each, left, settled, limitTo, engine } = cache;
    limitTo(0);
    await fill("kept", 40, "EX", "1000");
    await fill("other", 140, "EX", "9000");
    await engine.checkpoint();
    await each(40, (n) => (n < 20 ? run("persist", `kept${n}`) : run("set", `kept${n}`, value)));
    const resolve = holdFlushes();
    const flushed = engine.checkpoint();
    await pause(50);
    limitTo(100_000);
    await settled(100_000);
    resolve();
    await flushed;
    expect(await left("kept", 40)).toBe(40);
  },
);

test("eviction: a slow flush does not cost the keys in use", async () => {
  const { run, fill, each, left, settled, engine } = await start("allkeys-lfu");
  await fill("hot", 20);
  await each(20, (n) => run("get", `hot${n}`));
  await engine.checkpoint();
  const resolve = holdFlushes();
  const filled = fill("cold", 250);
  await until(
    () =>
      engine.statistics.dataSize().bytes > limit || engine.statistics.counters().evictedKeys > 0,
  );
  await pause(50);
  resolve();
  await filled;
  await settled();
  expect(await left("hot", 20)).toBe(20);
});

test("eviction: allkeys-lrm ignores reads", async () => {
  const { run, fill, each, left, settled, later, engine } = await start("allkeys-lrm");
  await fill("old", 20);
  for (let round = 0; round < 8; round++) {
    await engine.checkpoint();
    later(2000);
    await each(20, (n) => run("get", `old${n}`));
    await fill(`new${round}:`, 50);
    await settled();
  }
  expect([await left("old", 20), await left("new7:", 50)]).toEqual([0, 50]);
});

test("eviction: volatile-ttl takes the nearest expiries, and never a key without one", async () => {
  const { run, fill, left, settled, limitTo, engine } = await start("volatile-ttl");
  await fill("kept", 100);
  await fill("late", 50, "EX", "9000");
  await fill("soon", 40, "EX", "1000");
  await engine.checkpoint();
  limitTo(165_000);
  await settled(165_000);
  expect(await left("late", 50)).toBe(50);
  limitTo(50_000);
  await until(async () => (await left("late", 50)) === 0);
  await until(async () => (await run("set", "more", "1")) === oom);
  expect(await left("kept", 100)).toBe(100);
});

test("eviction: writers do not wait until a much lower limit is reached", async () => {
  const { fill, settled, limitTo, engine } = await start("allkeys-lru");
  limitTo(0);
  await fill("a", 1000);
  await engine.checkpoint();
  limitTo(limit);
  expect(engine.busy).toBe(false);
  await settled();
});

/**
 * Makes each sample use up its round, as it does if the records are on disk.
 * @param bytesMax - What a round may evict.
 */
function slowRounds(later: (ms: number) => void, bytesMax = Infinity) {
  const { choose } = Victims.prototype;
  const samples = vi.spyOn(Victims.prototype, "choose");
  onTestFinished(() => samples.mockRestore());
  return samples.mockImplementation(function (this: Victims, policy, count, amount, ...rest) {
    later(30);
    return choose.call(this, policy, count, Math.min(amount, bytesMax), ...rest);
  });
}

/** A cache of 1,000 keys, of which a round evicts only 10. `write` waits as a front end does. */
async function startSlowCache() {
  const cache = await start("allkeys-lru");
  const { engine, run } = cache;
  cache.limitTo(1_010_000);
  await cache.fill("old", 1000);
  await engine.checkpoint();
  slowRounds(cache.later, 10_000);
  const write = async (key: string, bytes: number): Promise<void> => {
    await new Promise<void>((resolve) => engine.deferIfBusy(resolve, false) || resolve());
    expect(await run("set", key, "v".repeat(bytes))).toBe("+OK\r\n");
  };
  return { ...cache, write };
}

test.for([200_000, 600_000])(
  "eviction: a small write waits for few of the keys that a value of %i bytes displaces",
  async (bytes) => {
    const { write, engine } = await startSlowCache();
    const evicted = (): number => engine.statistics.counters().evictedKeys;
    await write("large", bytes);
    const waits: number[] = [];
    while (engine.statistics.dataSize().bytes > 1_010_000) {
      const before = evicted();
      await write(`small${waits.length}`, 100);
      waits.push(evicted() - before);
    }
    expect(waits.length).toBeGreaterThan(5);
    expect(Math.max(...waits)).toBeLessThan(40);
  },
);

test("eviction: writers that outrun it exceed the limit by a bounded amount", async () => {
  const { write, engine, settled } = await startSlowCache();
  const bytes = 40_000;
  const sizes: number[] = [];
  for (let n = 0; n < 20; n++) {
    await write(`large${n}`, bytes);
    sizes.push(engine.statistics.dataSize().bytes);
  }
  expect(Math.max(...sizes)).toBeGreaterThan(1_010_000 * 1.2);
  expect(Math.max(...sizes)).toBeLessThan(1_010_000 * (33 / 32 + 1 / 4) + 2 * bytes);
  await settled(1_010_000);
});

test("eviction: a value that displaces many keys takes few rounds", async () => {
  const { run, fill, left, limitTo, later, engine } = await start("allkeys-lru");
  limitTo(6_100_000);
  await fill("old", 6000);
  later(2000);
  await fill("new", 20);
  await engine.checkpoint();
  const samples = slowRounds(later);
  await run("set", "large", "v".repeat(2_500_000));
  await until(() => engine.statistics.counters().evictedKeys > 2000 && !engine.busy);
  expect(samples.mock.calls.length).toBeLessThan(50);
  expect(await left("new", 20)).toBe(20);
});

test("eviction: a full disk gets room, also if a segment exceeds the free space", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  const files = { segmentBytes: 1 << 20, logFileBytes: 1 << 20 };
  const sizes = { ...files, cacheBytes: 256 << 20, flushBytes: 32 << 20, flushIntervalMs: 60_000 };
  const { run, each, limitTo, engine } = await start("allkeys-lru", disk, sizes);
  const large = "v".repeat(100_000);
  limitTo(1 << 30);
  await each(80, (n) => run("set", `a${n}`, large));
  await engine.checkpoint();
  const contents = [...disk.contents().values()];
  disk.capacityBytes = contents.reduce((sum, { length }) => sum + length, 13 << 20);
  // The node must measure the smaller disk before the writes fill it.
  await pause(2000);
  let count = 0;
  while ((await run("set", `b${count}`, large)) === "+OK\r\n") count++;
  await until(async () => {
    await pause(1000);
    return (await run("set", "more", large)) === "+OK\r\n";
  });
  expect(engine.statistics.counters().evictedKeys).toBeGreaterThan(0);
});

test("eviction: a lower limit is reached without writes, also with compressed values", async () => {
  const { run, each, limitTo, engine } = await start("allkeys-lru", undefined, { compress: true });
  await each(200, (n) => run("set", `a${n}`, "v".repeat(8000)));
  await engine.checkpoint();
  const { bytes } = engine.statistics.dataSize();
  const count = Number((await run("dbsize")).slice(1));
  limitTo(bytes / 4);
  // `dataSize` would measure, and so help the eviction.
  await until(async () => Number((await run("dbsize")).slice(1)) <= count / 4);
  expect(Number((await run("dbsize")).slice(1))).toBeGreaterThan(count / 8);
});

test("eviction: collections with pages count, and are evicted whole with an event", {
  tags: "slow",
}, async () => {
  const { run, each, settled, engine, alarms } = await start("allkeys-random");
  const evicted: string[] = [];
  engine.attach({ keyEventClasses: "e", keyEvent: (_, event) => void evicted.push(event) });
  for (let list = 0; list < 30; list++) {
    await run("rpush", `list${list}`, ...Array.from({ length: 200 }, () => "x".repeat(100)));
    await settled();
  }
  const lengths = await each(30, (n) => run("llen", `list${n}`));
  expect(new Set(lengths)).toEqual(new Set([":0\r\n", ":200\r\n"]));
  expect(evicted).toEqual(lengths.filter((length) => length === ":0\r\n").map(() => "evicted"));
  expect(evicted.length).toBeLessThan(26);
  expect(alarms).toEqual([]);
});

test("eviction: values of very different sizes neither empty nor overfill a cache", {
  tags: "slow",
}, async () => {
  const { run, each, fill, limitTo, engine, later, settled } = await start("allkeys-lru");
  const largest = sized(500_000, 10_000_000);
  const bytesMax = 10 * largest;
  const rounds = 100;
  limitTo(bytesMax);
  await fill("hot", 5);
  const sizes: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const lengthOf = (n: number) => 10 * (largest / 10) ** (((4 * round + n) * 0.618) % 1);
    const replies = await each(4, (n) => run("set", `${round}:${n}`, "v".repeat(lengthOf(n))));
    expect(replies).toEqual(Array(4).fill("+OK\r\n"));
    await until(() => !engine.busy);
    later(2000);
    expect(await each(5, (n) => run("get", `hot${n}`))).not.toContain("$-1\r\n");
    if (engine.statistics.counters().evictedKeys > 0)
      sizes.push(engine.statistics.dataSize().bytes);
  }
  expect(sizes.length).toBeGreaterThan(rounds / 2);
  expect(Math.min(...sizes)).toBeGreaterThan(bytesMax - 2 * largest);
  expect(Math.max(...sizes)).toBeLessThan(bytesMax + largest);
  await settled(bytesMax);
  const lengths = await each(4 * rounds, (n) => run("strlen", `${n >> 2}:${n % 4}`));
  const storedBytes = lengths.reduce((sum, reply) => sum + Number(reply.slice(1)), 0);
  expect(storedBytes / engine.statistics.dataSize().bytes).toBeCloseTo(1, 1);
});

test("eviction: a script that swaps databases costs no key without an expiry", async () => {
  const { run, fill, left, limitTo, engine } = await start("volatile-ttl");
  const swap = () => run("eval", "return redis.call('swapdb', 0, 1)", "0");
  limitTo(0);
  await fill("k", 50);
  await swap();
  await fill("k", 150, "EX", "1000");
  await engine.checkpoint();
  const { choose } = Victims.prototype;
  using choosing = vi.spyOn(Victims.prototype, "choose");
  // The swap is logged after the victims have been chosen, and ahead of their eviction.
  const swapped = Promise.withResolvers<string>();
  choosing.mockImplementationOnce(function (this: Victims, ...args) {
    swapped.resolve(swap());
    return choose.apply(this, args);
  });
  limitTo(100_000);
  expect(await swapped.promise).toBe("+OK\r\n");
  await until(() => engine.statistics.dataSize().bytes <= 100_000);
  expect(await left("k", 50)).toBe(50);
});

test("eviction: an unfinished import loses no key, also after a restart", async () => {
  const disk = new MemoryDisk();
  const first = await start("allkeys-lru", disk);
  first.limitTo(0);
  await first.run("set", "strongroom:import", "{}");
  await first.fill("a", 300);
  await first.node.close();
  const { run, left, node, settled } = await start("allkeys-lru", disk);
  await pause(2000);
  expect(await run("set", "more", "1")).toBe(oom);
  expect([await left("a", 300), node.status().isImporting]).toEqual([300, true]);
  await run("del", "strongroom:import");
  expect(node.status().isImporting).toBeUndefined();
  await settled();
  expect(await run("set", "more", "1")).toBe("+OK\r\n");
});

test("eviction: keys that only resemble the record of an import do not stop it", async () => {
  const { run, fill, node, settled } = await start("allkeys-lru");
  await run("set", "strongroom:imported", "1");
  expect(await fill("a", 300)).not.toContain(oom);
  await settled();
  expect(node.status().isImporting).toBeUndefined();
});
