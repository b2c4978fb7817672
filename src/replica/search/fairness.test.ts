// Goal: costly indexes hold up neither the other indexes nor the clients.
// Method: a JSON path that uses up the allowance of every document. The tests count documents and
// pauses, so the speed of the machine does not matter.
// @module-tag slow
// @module-tag real-time
import { expect, onTestFinished, test, vi } from "vitest";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { until } from "../../platform/testing/wait.ts";
import { openSearchNode } from "./testing/rig.ts";

const times = (count: number, line: (n: number) => string) =>
  Array.from({ length: count }, (_, n) => line(n));
const deepDocuments = times(20, (n) => `JSON.SET t:${n} $ ${"[".repeat(120)}${"]".repeat(120)}`);
const costlyIndex = (n: number): string =>
  `FT.CREATE i${n} ON JSON PREFIX 1 t: SCHEMA $${"..*".repeat(6)}.x${n} AS x TAG`;

test("fairness: an index is built before costly ones have had a full turn each", async () => {
  const { client, replica } = await openSearchNode();
  await client.setUp(...deepDocuments, ...times(2000, (n) => `HSET shop:${n} name item${n}`));
  await client.setUp(...times(30, costlyIndex), "FT.CREATE shop PREFIX 1 shop: SCHEMA name TEXT");
  await until(() => replica().search.metrics().ready === 1);
  expect(replica().search.metrics().failures).toBeLessThan(10);
  expect(await client.send("FT.SEARCH shop * LIMIT 0 0")).toEqual([2000]);
});

test("fairness: a pause follows each costly document, until the index is suspended", async () => {
  const { client, replica } = await openSearchNode();
  const { delay } = systemScheduler;
  const pausedAfter = new Set<number>();
  const spy = vi.spyOn(systemScheduler, "delay").mockImplementation((ms, signal) => {
    if (signal === replica().state.service) pausedAfter.add(replica().search.metrics().failures);
    return delay(ms, signal);
  });
  onTestFinished(() => spy.mockRestore());
  await client.setUp(...deepDocuments, costlyIndex(0));
  await until(() => replica().search.metrics().suspended === 1);
  expect([...pausedAfter]).toEqual(expect.arrayContaining([1, 2, 3, 4, 5, 6, 7]));
  expect(await client.keys("i0", "*")).toMatch(/SEARCH_INDEX_SUSPENDED.*too complex/);
});

test("fairness: costly documents do not suspend an index that has others", async () => {
  const { client, replica } = await openSearchNode();
  await client.setUp("JSON.SET t:plain $ {}", costlyIndex(0));
  expect(await client.keys("i0", "*")).toEqual(["t:plain"]);
  await client.setUp(...deepDocuments.slice(0, 9));
  await until(() => replica().search.metrics().backlog === 0);
  expect(await client.keys("i0", "*")).toEqual(["t:plain"]);
});
