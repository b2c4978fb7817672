// Goal: a run counts as durable only after its sync, and after a failed sync nothing is written.

import { expect, test } from "vitest";
import { readText } from "../../suite.ts";
import { sampleStore } from "../../testing/sample.ts";
import { openTestStore } from "../../testing/world.ts";
import { readState } from "../format/manifest.ts";

test.for([".segment", ".hint.tmp", "MANIFEST.tmp"])(
  "flush: a failed sync of %s is final",
  async (name) => {
    const { disk, keys, store, flush } = await sampleStore();
    // A new key closes the open segment.
    if (name !== ".segment") keys.keyId = 2;
    disk.fail("sync", "EIO", 1, (path) => path.endsWith(name));
    await expect(flush(4)).rejects.toThrow("STORE_WRITE_FAILED");
    const { operations } = disk;
    await expect(flush(4)).rejects.toThrow("STORE_WRITE_FAILED");
    await expect(store.rotate()).rejects.toThrow("STORE_WRITE_FAILED");
    expect([store.durable.number, disk.operations]).toEqual([3, operations]);
  },
);

test("flush: after a full disk, a run goes into a new segment that is durably listed", async () => {
  const { disk, keys, store, flush } = await sampleStore();
  disk.fail("write", "ENOSPC");
  await expect(flush(4)).rejects.toThrow("STORE_DISK_FULL");
  await flush(4);
  expect([...store.closedSegments()]).toHaveLength(2);
  expect(readText(openTestStore(disk.fork({ kind: "dropped" }), keys), "k4")).toBe("value 4");
});

test.for(["rotate", "cutover"] as const)("flush: %s ends with a durable manifest", async (how) => {
  const { primitives, keys, disk, directory, place, store } = await sampleStore(0);
  keys.keyId = 2;
  await store[how]();
  const found = readState(primitives, keys, disk.fork({ kind: "dropped" }), directory, place);
  expect(found).toMatchObject({ keyId: 2, state: { clearBelow: 3, commit: { number: 3 } } });
});
