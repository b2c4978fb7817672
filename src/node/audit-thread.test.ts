// Goal: the chain of the audit log continues when its thread has ended, even without any file from
// which the next thread could learn the last line.
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { testDirectory } from "../platform/testing/system-calls.ts";
import { pause, until } from "../platform/testing/wait.ts";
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

test("audit thread: by default, it outlasts a short pause", async () => {
  const volume = new ThreadVolume({ path: join(testDirectory(), "audit.jsonl") });
  await volume.append(['{"time":"first"}']);
  await pause(50);
  expect(Reflect.get(volume, "worker")).not.toBeNull();
  await volume.close();
});

test("audit thread: no event is lost if an upgrade has removed the worker's file", async () => {
  const directory = testDirectory();
  const path = join(directory, "audit.jsonl");
  const file = pathToFileURL(join(directory, "worker.mjs"));
  writeFileSync(file, `import "${new URL("audit-worker.ts", import.meta.url)}";`);
  const volume = new ThreadVolume({ path }, 1, file);
  await volume.append(['{"time":"first"}']);
  await until(() => Reflect.get(volume, "worker") === null);
  expect(Reflect.get(volume, "fallback")).toBeNull();
  rmSync(file);
  await volume.append(['{"time":"second"}']);
  await volume.close();
  const [first, second] = readFileSync(path, "utf8").trim().split("\n");
  expect(JSON.parse(second).prev).toBe(JSON.parse(first).hash);
});
