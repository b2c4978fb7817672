// Goal: a volume that hangs occupies a bounded number of threads, delays no other volume, and
// nothing that it answers late takes effect.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { DirectoryObjects } from "../objects/directory.ts";
import { systemScheduler } from "../process/scheduler.ts";
import { MemoryVolumes } from "../testing/memory-volumes.ts";
import { pause } from "../testing/wait.ts";
import type { Answer, Request } from "./calls.ts";
import { CallControl } from "./control.ts";
import { withFetchedFiles } from "./prefetch.ts";
import { threadsMax, VolumeThreads } from "./threads.ts";

function filled(...paths: string[]): MemoryVolumes {
  const volumes = new MemoryVolumes();
  for (const path of paths) volumes.files.set(path, Buffer.from(path));
  return volumes;
}

const outcome = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => "done",
    (error: Error) => error.message,
  );

async function timed(call: Promise<unknown>): Promise<[string, number]> {
  const beganMs = performance.now();
  return [await outcome(call), Math.round((performance.now() - beganMs) / 1000)];
}

test("volumes: a hang fails its calls, is reported, and takes one thread", async () => {
  const volumes = filled("/tls/key");
  const resume = volumes.hang("/tls");
  const stall = "[VOLUME_STALLED] the volume of /tls/key does not respond";
  const calls = Array.from({ length: 50 }, () => timed(volumes.read("/tls/key")));
  expect(await Promise.all(calls)).toEqual(calls.map(() => [stall, 5]));
  expect(await timed(volumes.read("/tls/key"))).toEqual([stall, 0]);
  expect([volumes.stalled, volumes.threadCount]).toEqual([["/tls/key"], 1]);
  resume();
  await pause(1);
  expect([volumes.stalled, volumes.yielded]).toEqual([[], [Buffer.alloc(8)]]);
  expect(String((await volumes.read("/tls/key")).bytes)).toBe("/tls/key");
});

test("volumes: one that answers within the limit is not reported", async () => {
  const volumes = filled("/kek");
  const resume = volumes.hang("/kek");
  const reading = outcome(volumes.read("/kek"));
  await pause(4800);
  expect(volumes.stalled).toEqual([]);
  resume();
  expect(await reading).toBe("done");
});

test("volumes: a long call that makes progress does not stall", async () => {
  const run = async ({ words }: Request): Promise<Answer> => {
    for (let step = 0; step < 5; step++)
      await pause(4000).then(() => new CallControl(words).progressed());
    return { result: [] };
  };
  const threads = new VolumeThreads(systemScheduler, () => ({ run, end() {} }));
  expect(await timed(threads.run({ subject: "/a" }, "list", "/a"))).toEqual(["done", 20]);
});

test("volumes: healthy ones share a thread, and those that hang delay no other", async () => {
  const volumes = filled("/a", "/b");
  await Promise.all([volumes.read("/a"), volumes.read("/b")]);
  expect(volumes.threadCount).toBe(1);
  const resume = volumes.hang("/hung");
  const hung = [1, 2, 3, 4, 5].map((n) => outcome(volumes.read(`/hung/${n}`)));
  expect(await timed(volumes.read("/a"))).toEqual(["done", 0]);
  await Promise.all(hung);
  resume();
  for (let checks = 0; checks < 5; checks++) await pause(10_000).then(() => volumes.read("/a"));
  expect(volumes.threadCount).toBe(1);
});

test.for([
  { isFrugal: false, threadCount: 2 },
  { isFrugal: true, threadCount: 1 },
])("volumes: a slow call starts a second thread unless memory is short: %o", async (row) => {
  const volumes = filled("/slow", "/a");
  volumes.threads.isFrugal = row.isFrugal;
  void pause(800).then(volumes.hang("/slow"));
  await Promise.all([volumes.read("/slow"), volumes.read("/a")]);
  expect(volumes.threadCount).toBe(row.threadCount);
});

test("volumes: if memory is short, any number that hang delay another by a second", async () => {
  const volumes = filled("/a");
  volumes.threads.isFrugal = true;
  volumes.hang("/hung");
  const hung = [1, 2, 3, 4, 5].map((n) => outcome(volumes.read(`/hung/${n}`)));
  expect(await timed(volumes.read("/a"))).toEqual(["done", 1]);
  await Promise.all(hung);
});

test("volumes: if memory is short, a long call delays another by a second", async () => {
  const run = async ({ args, words }: Request): Promise<Answer> => {
    for (let step = 0; args[0] === "/long" && step < 100; step++)
      await pause(100).then(() => new CallControl(words).progressed());
    return { result: [] };
  };
  const threads = new VolumeThreads(systemScheduler, () => ({ run, end() {} }));
  threads.isFrugal = true;
  const calls = ["/long", "/a"].map((subject) => timed(threads.run({ subject }, "list", subject)));
  expect((await Promise.all(calls)).map(([, seconds]) => seconds)).toEqual([10, 1]);
});

test("volumes: the threads are bounded, however many paths hang", async () => {
  const volumes = filled();
  volumes.hang("/");
  const calls = Array.from({ length: 100 }, (_, n) => outcome(volumes.read(`/${n}`)));
  for (const text of await Promise.all(calls)) expect(text).toContain("VOLUME_STALLED");
  expect(volumes.threadCount).toBe(threadsMax);
});

test("volumes: a backup directory that hangs takes two threads, and is unreachable", async () => {
  const volumes = filled();
  volumes.hang("/backup");
  const store = new DirectoryObjects("/backup", volumes.threads);
  const calls = Array.from({ length: 10 }, () => timed(store.list("")));
  const unreachable = [expect.stringContaining("DESTINATION_UNREACHABLE"), 20];
  expect(await Promise.all(calls)).toEqual(calls.map(() => unreachable));
  await pause(500);
  expect([volumes.stalled, volumes.threadCount]).toEqual([["/backup"], 2]);
});

test("volumes: a thread that has died fails its call, and is replaced", async () => {
  const answers = [() => Promise.reject(new Error("out of memory")), async () => ({ result: [] })];
  const threads = new VolumeThreads(systemScheduler, () => ({
    run: answers.shift() as never,
    end() {},
  }));
  await expect(threads.run({ subject: "/a" }, "list", "/a")).rejects.toMatchObject({ code: "EIO" });
  expect(await threads.run({ subject: "/a" }, "list", "/a")).toEqual([]);
});

test("volumes: a parser gets its files, and cannot take a hang for an absence", async () => {
  const volumes = filled("/second");
  volumes.files.set("/first", Buffer.from("/second"));
  const parse = () =>
    withFetchedFiles(volumes, (files) => {
      try {
        return String(files.read(String(files.read("/first").bytes)).bytes);
      } catch {
        return "absent";
      }
    });
  expect(await parse()).toBe("/second");
  expect(Buffer.concat(volumes.yielded)).toEqual(Buffer.alloc(14));
  volumes.files.delete("/second");
  expect(await parse()).toBe("absent");
  volumes.hang("/second");
  await expect(parse()).rejects.toThrow("VOLUME_STALLED");
});
