// Goal: a program without the worker's file can still use its volumes.
import { join } from "node:path";
import { expect, test } from "vitest";
import { systemScheduler } from "../process/scheduler.ts";
import { testDirectory } from "../testing/system-calls.ts";
import { VolumeThreads } from "./threads.ts";
import { ThreadVolumes } from "./volumes.ts";
import { startWorkerThread } from "./worker-thread.ts";

test("volumes: without the worker's file, the calls run on this thread", async () => {
  const absent = new URL("absent-worker.js", import.meta.url);
  const volumes = new ThreadVolumes(
    new VolumeThreads(systemScheduler, () => startWorkerThread(absent)),
  );
  const path = join(testDirectory(), "file");
  await volumes.replace(path, Buffer.from("text"));
  expect(String((await volumes.read(path)).bytes)).toBe("text");
});
