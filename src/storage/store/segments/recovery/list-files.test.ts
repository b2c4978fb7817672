// Goal: the links to a store's files are a complete store, which later writes do not change.
import { crc32 } from "node:zlib";
import { expect, test } from "vitest";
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

test("links: a replaced segment and a missing hint are left out", () => {
  const kept = (folder: string) => [manifestPath(folder), segmentPath(folder, 2)];
  const paths = [...kept("/store"), segmentPath("/store", 1), hintPath("/store", 1), "/links/"];
  const disk = diskOf(Object.fromEntries(paths.map((path) => [path, "data"])));
  const segments = new Map([
    [1, { ...segment(1), leaving: true }],
    [2, segment(2)],
  ]);
  linkStoreFiles({ disk, directory: "/store" }, { segments }, "/links");
  const linked = disk.list("/links").map((name) => `/links/${name}`);
  expect(linked.sort()).toEqual(kept("/links").sort());
});
