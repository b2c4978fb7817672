// Goal: an attacker with write access to the disk can cut at most a minute of runs off the open
// segment, because the manifest follows the commits.
// Method: a store is killed after writing many runs into one segment, and its file is truncated at
// every offset.
import { expect, test } from "vitest";
import { blockBytes } from "../../../formats/files/framing.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { commitAt, putText } from "../suite.ts";
import { rewriteFile } from "../testing/faults.ts";
import { TestKeys } from "../testing/keys.ts";
import { openTestStore, storeDirectory } from "../testing/world.ts";

const runs = 50;
const runMs = 7_000;
const options = { segmentBytes: 1 << 20 };

test("rollback: only the runs of the last minute can be cut off the open segment", async () => {
  const disk = new MemoryDisk();
  const keys = new TestKeys();
  const store = openTestStore(disk, keys, options);
  for (let number = 1; number <= runs; number++) {
    const run = store.newRun();
    putText(run, `k${number}`, "v");
    await store.flush(run, commitAt(number, number * runMs));
  }
  const killed = disk.fork({ kind: "kept" });
  await store.close();
  const path = `${storeDirectory}/0000000001.segment`;
  const file = killed.readFile(path);
  let served = 0;
  for (let end = blockBytes; end <= file.length; end += blockBytes) {
    const cut = killed.fork({ kind: "kept" });
    rewriteFile(cut, path, file.subarray(0, end));
    try {
      const opened = openTestStore(cut, keys, options);
      expect((runs - opened.durable.number) * runMs).toBeLessThan(60_000);
      await opened.close();
      served++;
    } catch (error) {
      expect(error).toMatchObject({ code: "STORE_DAMAGED" });
    }
  }
  expect(served).toBeGreaterThan(0);
});
