// Goal: the chain of the audit log continues when its thread has ended, even without any file from
// which the next thread could learn the last line.
import { readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { testDirectory } from "../platform/testing/system-calls.ts";
import { until } from "../platform/testing/wait.ts";
import { ThreadVolume } from "./audit-thread.ts";

test("audit thread: it ends when it is idle, and the next one continues the chain", async () => {
  const path = join(testDirectory(), "audit.jsonl");
  const volume = new ThreadVolume({ path }, 1);
  await volume.append(['{"time":"first"}']);
  await until(() => Reflect.get(volume, "worker") === null);
  renameSync(path, `${path}.1`);
  rmSync(`${path}.head`);
  await volume.append(['{"time":"second"}']);
  await volume.close();
  const [first, second] = [`${path}.1`, path].map((file) => JSON.parse(readFileSync(file, "utf8")));
  expect(second.prev).toBe(first.hash);
});
