// Goal: a download gets its final name only once it is durable, and a written store is durable.

import { expect, test } from "vitest";
import type { Base } from "../../formats/backup/content.ts";
import { loadPrimitives } from "../../platform/crypto/primitives.ts";
import {
  checkDurability,
  diskOf,
  makeUnsyncedDirectory,
  textAt,
} from "../../platform/testing/durability.ts";
import { manifestPath, segmentPath } from "../../storage/store/segments/format/file-names.ts";
import { writeBaseFiles } from "./base-files.ts";
import type { TimelineReader } from "./timeline.ts";

const reader = {
  source: { primitives: loadPrimitives(), progress: () => {} },
  name: { group: 0 },
  part: async () => Buffer.alloc(4, "part"),
} as unknown as TimelineReader;
const partsOf = (number: number) => ["a", "b"].map((id) => ({ id: id + number, bytes: 4 }));
const segments = [1, 2].map((number) => ({ number, parts: partsOf(number) }));
const base = { segments, manifest: Buffer.from("manifest") } as unknown as Base;
const folder = "/downloaded";
const directory = "/data/store";

test.for([true, false])("base: its files are whole or absent (hard links: %s)", (hasLinks) =>
  checkDurability({
    disk: diskOf({ "/data/": "" }),
    run(disk) {
      makeUnsyncedDirectory(disk, directory);
      if (!hasLinks) disk.fail("link", "EPERM", segments.length);
      return writeBaseFiles(reader, base, disk, { folder, directory });
    },
    check(found, { isDone }) {
      for (const name of found.list(folder))
        if (name !== "partial") expect(textAt(found, `${folder}/${name}`)).toBe("partpart");
      if (!isDone) return;
      const paths = [segmentPath(directory, 1), segmentPath(directory, 2), manifestPath(directory)];
      expect(paths.map((path) => textAt(found, path))).toEqual([
        "partpart",
        "partpart",
        "manifest",
      ]);
    },
  }),
);
