// Goal: a job lives exactly as long as its state of the replica, and the status shows its failure.
// Method: drive the real state through its transitions, and tick the runner by hand.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { renderStatus } from "../cli/status.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { ManualTime } from "../platform/testing/manual-time.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { CommandError } from "../state/keyspace/errors.ts";
import { Activity } from "./api/activity.ts";
import { StateHolder } from "./api/replica-state.ts";
import { ActivityFile } from "./files/activity-file.ts";
import { ReplicaJobs } from "./jobs.ts";
import type { Replica } from "./replica.ts";

test("jobs: each job is aborted exactly when its state ends", async () => {
  const time = new ManualTime();
  const state = new StateHolder();
  const activity = new Activity();
  const activityFile = new ActivityFile(activity);
  const jobs = new ReplicaJobs({ clock: time.clock, alarm() {}, activity, activityFile }, state);
  const running = new Set<string>();
  const run = (name: string) => (signal: AbortSignal) => {
    running.add(name);
    return time.scheduler.delay(60_000, signal).finally(() => running.delete(name));
  };
  jobs.whileLeading("leading", {}, run("leading"));
  jobs.whileServing("serving", {}, run("serving"));
  const runningAfter = async (event: Parameters<StateHolder["change"]>[0]) => {
    state.change(event);
    await time.advance(100);
    jobs.tick();
    return [...running].sort().join();
  };
  const error = new StrongroomError("NODE_NOT_LEADER");
  expect(await runningAfter({ kind: "follow", error })).toBe("");
  expect(await runningAfter({ kind: "serve" })).toBe("serving");
  expect(await runningAfter({ kind: "take-over" })).toBe("serving");
  expect(await runningAfter({ kind: "lead" })).toBe("leading,serving");
  expect(await runningAfter({ kind: "follow", error })).toBe("serving");
  await runningAfter({ kind: "take-over" });
  expect(await runningAfter({ kind: "lead" })).toBe("leading,serving");
  expect(await runningAfter({ kind: "halt", error })).toBe("serving");
  expect(await runningAfter({ kind: "stop" })).toBe("");
});

test("jobs: the status shows a refused write until the job succeeds", async () => {
  const { node } = await openTestNode(new MemoryDisk());
  const { jobs } = (node as unknown as { replica: Replica }).replica;
  let isRefused = true;
  const job = jobs.whileLeading("sample", {}, async () => {
    if (isRefused) throw new CommandError("OOM no memory");
  });
  job.runNow();
  await job.idle();
  expect(renderStatus(node.status()).join("\n")).toMatch(/job sample +FAILING: OOM no memory/);
  isRefused = false;
  job.runNow();
  await job.idle();
  expect(node.status()).not.toHaveProperty("failingJobs");
  await node.close();
});
