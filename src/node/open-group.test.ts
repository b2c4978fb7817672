// Goal: on a small node, the flusher and the compactor share one thread, and both still finish.
import type { Worker } from "node:worker_threads";
import { expect, test } from "vitest";
import { NodeDisk } from "../platform/disk/disk.ts";
import { testDirectory } from "../platform/testing/system-calls.ts";
import { commitAt, putText, readText } from "../storage/store/suite.ts";
import { TestKeys } from "../storage/store/testing/keys.ts";
import { openTestStore } from "../storage/store/testing/world.ts";
import { startExecutors } from "./open-group.ts";

const mebibyte = 1 << 20;

test.for([
  { memory: 511, threads: 1 },
  { memory: 512, threads: 2 },
])("store threads: $threads with $memory MiB", async ({ memory, threads }) => {
  const executors = Object.values(startExecutors(memory * mebibyte, null));
  for (const executor of executors) await executor.close();
  expect(new Set(executors).size).toBe(threads);
});

test("store threads: flushes and a compaction take turns on one", async () => {
  const disk = new NodeDisk();
  const keys = new TestKeys();
  const options = { directory: testDirectory(), segmentBytes: 64 << 10 };
  const store = openTestStore(disk, keys, { ...options, ...startExecutors(192 * mebibyte, null) });
  const textOf = (n: number): string => `${n} `.repeat(10_000);
  const compactions: Promise<unknown>[] = [];
  for (let n = 1; n <= 20; n++) {
    const run = store.newRun();
    for (const name of ["last", `k${n}`]) putText(run, name, textOf(n));
    await store.flush(run, commitAt(n, 0));
    if (n % 5 === 0) compactions.push(store.compactor.compact());
  }
  await Promise.all(compactions);
  await store.close();
  const reopened = openTestStore(disk, keys, options);
  for (let n = 1; n <= 20; n++) expect(readText(reopened, `k${n}`)).toBe(textOf(n));
  expect(readText(reopened, "last")).toBe(textOf(20));
  await reopened.close();
});

test("store threads: if the shared one dies, the jobs of both fail", async () => {
  const { executor, compactExecutor } = startExecutors(192 * mebibyte, null);
  const jobs = [executor, compactExecutor].map((one) => one.run({ type: "drop", number: 1 }));
  await (Reflect.get(executor, "worker") as Worker).terminate();
  expect(await Promise.all(jobs)).toMatchObject([{ ok: false }, { ok: false }]);
  await executor.close();
  await compactExecutor.close();
});
