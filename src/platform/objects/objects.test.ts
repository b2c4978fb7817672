// Goal: a directory meets the guarantees of an object store, and destinations are named safely.

import { execFileSync } from "node:child_process";
import nodeFs, * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test, vi } from "vitest";
import { diskError } from "../testing/memory-file.ts";
import { MemoryObjects } from "../testing/memory-objects.ts";
import { inlineVolumes } from "../testing/memory-volumes.ts";
import { checkSystemCalls, intercept } from "../testing/system-calls.ts";
import { pause } from "../testing/wait.ts";
import { DirectoryObjects } from "./directory.ts";
import { checkCreateOnce, readOnly, within } from "./objects.ts";
import { openObjectStore, parseDestination } from "./open.ts";
import { objectStoreSuite } from "./suite.ts";

const root = fs.mkdtempSync(join(tmpdir(), "strongroom-"));
afterAll(() => fs.rmSync(root, { recursive: true }));
let made = 0;
const directory = () => openObjectStore(join(root, `${made++}`, "backup"));
const inline = (path = join(root, `${made++}`)) =>
  new DirectoryObjects(path, inlineVolumes().threads);

objectStoreSuite("memory", () => new MemoryObjects());
objectStoreSuite("directory", directory);

test("directory: files are private, and those of a killed writer are removed", async () => {
  const store = directory();
  await store.create("a/b", Buffer.of(1));
  const modes = ["", "a", "a/b"].map((name) => fs.statSync(join(store.url, name)).mode & 0o777);
  expect(modes).toEqual([0o700, 0o700, 0o600]);
  fs.writeFileSync(join(store.url, ".incoming/left"), "half");
  expect(await store.list("")).toHaveLength(1);
  await openObjectStore(store.url).create("c", Buffer.of(1));
  expect(fs.readdirSync(join(store.url, ".incoming"))).toEqual([]);
  expect(await store.space(root)).toMatchObject({ sameVolume: true });
});

test("directory: a listing of the first of many names reports its progress", async () => {
  const path = fs.mkdtempSync(join(root, "many-"));
  const names = Array.from({ length: 2500 }, (_, n) => String(10_000 + n));
  fs.writeFileSync(join(path, names[0]), "");
  for (const name of names.slice(1)) fs.linkSync(join(path, names[0]), join(path, name));
  const progressed = vi.fn();
  const found = await openObjectStore(path).list("", { limit: 16, progressed });
  expect(found.map(({ name }) => name)).toEqual(names.slice(0, 16));
  expect(progressed.mock.calls.length).toBeGreaterThan(0);
});

test("directory: one that has disappeared is unreachable, not empty", async () => {
  const store = directory();
  await store.create("a", Buffer.of(1));
  fs.renameSync(store.url, `${store.url}-away`);
  for (const call of [() => store.create("b", Buffer.of(1)), () => store.list("")])
    await expect(call()).rejects.toMatchObject({ code: "DESTINATION_UNREACHABLE" });
  fs.renameSync(`${store.url}-away`, store.url);
  expect(await store.get("a")).toEqual(Buffer.of(1));
});

test("a destination that overwrites objects is unsuitable", async () => {
  const store = new MemoryObjects();
  store.create = async () => "created";
  await expect(checkCreateOnce(store, "a")).rejects.toThrow("DESTINATION_UNSUITABLE");
});

test("S3 takes its settings from the environment, and removes the credentials there", async () => {
  const environment = {
    AWS_ENDPOINT_URL: "http://all:1",
    AWS_ENDPOINT_URL_S3: "http://s3:1",
    AWS_ACCESS_KEY_ID: "id",
    AWS_SECRET_ACCESS_KEY: "secret",
  };
  expect(parseDestination("s3://b//p/q/", { environment })).toMatchObject({
    url: "s3://b/p/q",
    bucket: "b",
    path: "p/q/",
    endpoint: "http://s3:1",
  });
  expect(environment).not.toHaveProperty("AWS_SECRET_ACCESS_KEY");
  const second = parseDestination("s3://b", { environment, backupEndpoint: "https://flag" });
  expect(second).toMatchObject({ path: "", endpoint: "https://flag" });
  const credentials = second.kind === "s3" && (await second.credentials?.());
  expect(credentials).toMatchObject({ secretAccessKey: "secret" });
});

test.each(["", "gs://b/p", "s3:/b", "s3://", "s3://id:secret@b/p", "s3://b/../p"])(
  "the destination '%s' is refused",
  (url) => {
    expect(() => parseDestination(url, { environment: {} })).toThrow(/INVALID\](?!.*secret)/);
  },
);

/** A store with the object `a/b/c`, and a folder outside it with the files `b/c` and `c`. */
async function attacked() {
  const store = directory();
  await store.create("a/b/c", Buffer.of(1));
  const victim = join(store.url, "../victim");
  fs.mkdirSync(join(victim, "b"), { recursive: true });
  for (const name of ["b/c", "c"]) fs.writeFileSync(join(victim, name), "secret");
  const link = (name: string, target = victim) => {
    fs.rmSync(join(store.url, name), { recursive: true });
    fs.symlinkSync(target, join(store.url, name));
  };
  const left = () => fs.readdirSync(victim, { recursive: true }).sort();
  return { store, victim, link, left };
}

test("directory: a link in the place of `.incoming` is replaced, not followed", async () => {
  const { store, link, left } = await attacked();
  link(".incoming");
  expect(await openObjectStore(store.url).create("d", Buffer.of(1))).toBe("created");
  expect(left()).toEqual(["b", "b/c", "c"]);
});

test.each(["a", "a/b"])("directory: no call follows a link at the folder %s", async (name) => {
  const { store, link, left } = await attacked();
  link(name);
  const calls = [
    () => store.get("a/b/c"),
    () => store.list("a/b/"),
    () => store.create("a/b/d", Buffer.of(1)),
    () => store.delete("a/b/c"),
  ];
  for (const call of calls) await expect(call()).rejects.toThrow(/REFUSED.*is a symbolic link/);
  expect(await store.list("")).toEqual([{ name, bytes: 0 }]);
  expect(left()).toEqual(["b", "b/c", "c"]);
});

test("directory: a link or a pipe in the place of an object is not opened", async () => {
  const { store, victim, link, left } = await attacked();
  link("a/b/c", join(victim, "c"));
  execFileSync("mkfifo", [join(store.url, "a/pipe")]);
  for (const name of ["a/b/c", "a/pipe"]) {
    expect(await store.get(name)).toHaveLength(0);
    await store.delete(name);
  }
  expect(await store.list("")).toEqual([]);
  expect(left()).toEqual(["b", "b/c", "c"]);
});

test("directory: one that is replaced by a link is not used", async () => {
  const { store, victim, link, left } = await attacked();
  link("", victim);
  await expect(store.delete("c")).rejects.toThrow("now resolves to a different directory");
  expect(left()).toEqual(["b", "b/c", "c"]);
});

test("directory: a link that appears at any moment of a call is not followed", {
  tags: "slow",
}, async () => {
  for (let turns = 0; turns < 60; turns++) {
    const { store: real, victim, left } = await attacked();
    const store = inline(real.url);
    let opens = 0;
    using _ = intercept(nodeFs, "openSync", (open, args) => {
      const opened = open(...args);
      if (opens++ !== Math.floor(turns / 3)) return opened;
      fs.renameSync(join(store.url, "a"), join(store.url, "away"));
      fs.symlinkSync(victim, join(store.url, "a"));
      return opened;
    });
    const calls = [
      () => store.get("a/b/c"),
      () => store.delete("a/b/c"),
      () => store.create("a/b/d", Buffer.of(1)),
    ];
    const [result] = await Promise.allSettled([calls[turns % 3]()]);
    expect(String(Object(result).value)).not.toBe("secret");
    expect(left()).toEqual(["b", "b/c", "c"]);
  }
});

test("a read-only view reads, but neither creates nor deletes", async () => {
  const store = new MemoryObjects(new Map([["a", Buffer.of(1)]]));
  const view = readOnly(store);
  await expect(view.create("b", Buffer.of(2))).rejects.toThrow("DESTINATION_REFUSED");
  await expect(view.delete("a")).rejects.toThrow("DESTINATION_REFUSED");
  expect(await view.list("")).toEqual([{ name: "a", bytes: 1 }]);
});

const contentsSynced = expect.stringMatching(/^sync backup\/\.incoming\/\w+, 1 bytes$/);

test("directory: an object is synced before it gets its name, as is each folder above it", () =>
  checkSystemCalls(
    async (parent) => () => inline(join(parent, "backup")).create("a/b/c", Buffer.of(1)),
    [
      "sync ./",
      "sync backup/",
      contentsSynced,
      "sync backup/",
      "sync backup/a/",
      "link to c",
      "sync backup/a/b/",
    ],
  ));

test("directory: the missing parents of a destination are created durably", () =>
  checkSystemCalls(
    async (parent) => () => inline(join(parent, "x/y")).create("c", Buffer.of(1)),
    ["sync x/", "sync ./", "sync x/y/", expect.stringMatching("1 bytes"), "link to c", "sync x/y/"],
  ));

async function filledIn(parent: string) {
  const store = inline(join(parent, "backup"));
  for (const name of ["a/b/c", "a/d"]) await store.create(name, Buffer.of(1));
  return store;
}

test("directory: a name that exists is synced too, because its writer may have died", () =>
  checkSystemCalls(
    async (parent) => {
      const store = await filledIn(parent);
      return () => store.create("a/d", Buffer.of(1));
    },
    [contentsSynced, "sync backup/a/"],
  ));

test.for(["a/b/c", "a/d"])("directory: deleting %s syncs the folder that remains", (name) =>
  checkSystemCalls(
    async (parent) => {
      const store = await filledIn(parent);
      return () => store.delete(name);
    },
    ["sync backup/a/"],
  ),
);

test("directory: a folder whose name was not synced is not left for the next attempt", async () => {
  const store = inline();
  await store.create("a", Buffer.of(1));
  using _ = intercept(nodeFs, "fsyncSync", () => {
    throw diskError("EIO", store.url);
  });
  await expect(store.create("b/c", Buffer.of(1))).rejects.toThrow("EIO");
  expect(fs.readdirSync(store.url)).not.toContain("b");
});

test("directory: an object whose caller has given up does not get its name", async () => {
  const store = inline();
  const stop = new AbortController();
  using _ = intercept(nodeFs, "fdatasyncSync", () => stop.abort());
  const rules = { subject: store.url, signal: stop.signal };
  const place = { url: store.url, first: null, sweeps: false };
  const names = { name: "a", temporary: "new" };
  const creating = inlineVolumes().threads.run(rules, "createObject", place, names, Buffer.of(1));
  await expect(creating).rejects.toThrow();
  expect(fs.readdirSync(join(store.url, ".incoming"))).toEqual([]);
  expect(await store.list("")).toEqual([]);
});

test("objects: a call times out only without progress", { tags: "virtual-time" }, async () => {
  const list = (lastStepMs: number) =>
    within({ url: "/backup", ms: 100 }, async (_signal, progressed) => {
      for (const ms of [60, 60, 60, 60, lastStepMs]) await pause(ms).then(progressed);
      return "listed";
    });
  expect(await list(60)).toBe("listed");
  await expect(list(250)).rejects.toThrow("DESTINATION_UNREACHABLE");
});
