// Goal: while keys are in memory, KEYS, SCAN and DBSIZE neither decrypt records nor hash names, and
// give the same answers as from the store.
// Method: count these calls on a node, then evict everything and ask again.
// @module-tag virtual-time
// @module-tag slow
import { expect, test, vi } from "vitest";
import { openTestNode, type TestNode } from "../../node/testing/harness.ts";
import { databasesOf } from "../../node/testing/page-audit.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { flag } from "../../state/keyspace/resident/entries.ts";
import { RecordLoader } from "./record-loader.ts";

const names = Array.from({ length: 2000 }, (_, n) => `key:${n}`);
const namesIn = (reply: string): string[] => (reply.match(/key:\w+/g) ?? []).sort();

async function filled(): Promise<TestNode> {
  const node = await openTestNode(new MemoryDisk(), {
    flushBytes: 1 << 20,
    flushIntervalMs: 60_000,
  });
  await node.run("mset", ...names.flatMap((name) => [name, "value"]));
  await node.run("sadd", "key:set", ...names);
  return node;
}

test("catalog: names come from memory, without deleted keys and pages", async () => {
  const node = await filled();
  await node.node.checkpoint();
  await node.run("del", "key:7");
  await node.run("move", "key:8", "1");
  await node.run("set", "key:new", "value");
  const list = async () => [
    namesIn(await node.run("keys", "*")),
    namesIn(await node.run("scan", "0", "count", "100000")),
    namesIn(await node.run("keys", "key:?")),
  ];
  const loads = vi.spyOn(RecordLoader.prototype, "loadPhysical");
  const inMemory = await list();
  const decrypted = loads.mock.calls.length;
  loads.mockRestore();
  expect(decrypted).toBeLessThan(names.length / 10);
  expect(inMemory.map(({ length }) => length)).toEqual([2000, 2000, 8]);
  await node.node.checkpoint();
  await node.node.engine.evictAll();
  expect(await list()).toEqual(inMemory);
  await node.node.close();
});

test("catalog: new keys are counted without their keyed hashes", async () => {
  const node = await filled();
  await node.run("del", "key:7");
  await node.run("move", "key:8", "1");
  await node.run("expire", "key:9", "1000");
  const { resident, directory } = databasesOf(node.node);
  const counts = () => [directory.count(0), directory.count(1), directory.count(2)];
  expect(counts()).toEqual([1999, 1, 0]);
  expect(resident.dirty.view.length).toBeGreaterThan(names.length);
  expect(resident.dirty.view.some((id) => resident.entries.flags(id) & flag.physical)).toBe(false);
  resident.holds = "some";
  expect(counts()).toEqual([1999, 1, 0]);
  await node.node.close();
});
