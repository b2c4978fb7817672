// Goal: what a job has written is durable when it succeeds, and a failed sync fails the job.
// Method: intercept the jobs of a store that flushes, compacts and closes.
import { expect, test, vi } from "vitest";
import { textAt } from "../../../../platform/testing/durability.ts";
import { MemoryDisk } from "../../../../platform/testing/memory-disk.ts";
import { TestKeys } from "../../testing/keys.ts";
import { Oracle, openTestStore, storeDirectory } from "../../testing/world.ts";
import { hintPath, segmentPath } from "../format/file-names.ts";
import type { Job, JobOutcome } from "./jobs.ts";
import { StoreJobs } from "./jobs.ts";

type Around = (job: Job, execute: (job: Job) => JobOutcome) => JobOutcome;

async function runJobs(disk: MemoryDisk, around: Around): Promise<void> {
  const { execute } = StoreJobs.prototype;
  using spy = vi.spyOn(StoreJobs.prototype, "execute");
  spy.mockImplementation(function (this: StoreJobs, job) {
    return around(job, execute.bind(this));
  });
  const keys = new TestKeys();
  const store = openTestStore(disk, keys);
  try {
    await new Oracle().flush(store);
    keys.keyId = 2;
    await store.rotate();
    await store.compactor.rewrite(1);
  } finally {
    await store.close();
  }
}

function pathsOf(job: Job): readonly string[] {
  if (job.type === "begin") return [job.plan.path];
  if (job.type === "replace") return [job.path];
  if (job.type === "remove") return job.paths;
  if (job.type !== "run" && job.type !== "copy" && job.type !== "close") return [];
  return [segmentPath, hintPath].map((pathOf) => pathOf(storeDirectory, job.number));
}

function isDurable(disk: MemoryDisk, job: Job): boolean {
  const found = disk.fork({ kind: "dropped" });
  return pathsOf(job).every((path) => textAt(found, path) === textAt(disk, path));
}

test.for([
  ["begin", "sync"],
  ["begin", "syncDirectory"],
  ["run", "sync"],
  ["copy", "sync"],
  ["close", "sync"],
  ["replace", "sync"],
  ["replace", "rename"],
  ["remove", "syncDirectory"],
] as const)("jobs: %s is durable, unless it reports a failed %s", async ([type, operation]) => {
  for (const fails of [false, true]) {
    const disk = new MemoryDisk();
    const results = new Set<string>();
    await runJobs(disk, (job, execute) => {
      if (job.type !== type) return execute(job);
      if (fails) disk.fail(operation, "EIO");
      const outcome = execute(job);
      results.add(outcome.ok ? `durable: ${isDurable(disk, job)}` : `full: ${outcome.full}`);
      return outcome;
    }).catch((error) => expect([fails, error.code]).toEqual([true, "STORE_WRITE_FAILED"]));
    expect([...results]).toEqual([fails ? "full: false" : "durable: true"]);
  }
});

test("jobs: closing a segment durably cuts off a run that found the disk full", async () => {
  const disk = new MemoryDisk();
  const results: boolean[] = [];
  const ended = runJobs(disk, (job, execute) => {
    if (job.type !== "run") return execute(job);
    // The kernel may write back a part of the run at any time.
    const file = disk.open(pathsOf(job)[0], { mode: "write" });
    file.write(Buffer.alloc(4096, 1), file.size());
    file.sync();
    disk.fail("write", "ENOSPC");
    const full = execute(job);
    const close = { type: "close", number: job.number } as const;
    disk.fail("sync", "EIO");
    results.push(execute(close).ok, execute(close).ok, isDurable(disk, job));
    return full;
  });
  await expect(ended).rejects.toThrow("STORE_DISK_FULL");
  expect(results).toEqual([false, true, true]);
});
