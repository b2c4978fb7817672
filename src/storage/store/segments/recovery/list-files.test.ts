// Goal: the links to a store's files are a complete store, which later writes do not change.
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
import { systemScheduler as scheduler } from "../../../../platform/process/scheduler.ts";
import { diskOf } from "../../../../platform/testing/durability.ts";
import { segment } from "../../testing/drawn.ts";
import { sampleStore } from "../../testing/sample.ts";
import { hintPath, manifestPath, segmentPath } from "../format/file-names.ts";
import { linkStoreFiles } from "./list-files.ts";

test("links: they include every file, and a later flush does not change them", async () => {
  const { disk, directory, store, flush } = await sampleStore();
  const filesIn = (folder: string) =>
    new Map(disk.list(folder).map((name) => [name, crc32(disk.readFile(`${folder}/${name}`))]));
  disk.makeDirectory("/links");
  expect(await store.linkFiles("/links")).toMatchObject({ appliedIndex: 3 });
  const before = filesIn(directory);
  await flush(4);
  expect(filesIn("/links")).toEqual(before);
});

test("links: a replaced segment and a missing hint are left out", async () => {
  const kept = (folder: string) => [manifestPath(folder), segmentPath(folder, 2)];
  const paths = [...kept("/store"), segmentPath("/store", 1), hintPath("/store", 1), "/links/"];
  const disk = diskOf(Object.fromEntries(paths.map((path) => [path, "data"])));
  const segments = new Map([
    [1, { ...segment(1), leaving: true }],
    [2, segment(2)],
  ]);
  await linkStoreFiles({ disk, directory: "/store", scheduler }, { segments }, "/links");
  const linked = disk.list("/links").map((name) => `/links/${name}`);
  expect(linked.sort()).toEqual(kept("/links").sort());
});

test("links: other work runs while those of a large store are created", async () => {
  const numbers = Array.from({ length: 1000 }, (_, n) => n + 1);
  const paths = [
    manifestPath("/store"),
    "/links/",
    ...numbers.map((n) => segmentPath("/store", n)),
  ];
  const disk = diskOf(Object.fromEntries(paths.map((path) => [path, "data"])));
  const segments = new Map(numbers.map((number) => [number, segment(number)]));
  const linking = linkStoreFiles({ disk, directory: "/store", scheduler }, { segments }, "/links");
  await scheduler.yieldNow();
  expect(disk.list("/links").length).toBeLessThan(200);
  await linking;
  expect(disk.list("/links")).toHaveLength(1001);
});
