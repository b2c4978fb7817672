// Goal: a power cut or a failed sync during a compaction leaves the old segments or the new one.
// A rewrite never copies its own output.
import { expect, onTestFinished, test } from "vitest";
import { checkDurability } from "../../../../platform/testing/durability.ts";
import { pause, until } from "../../../../platform/testing/wait.ts";
import { readText } from "../../suite.ts";
import { sampleStore } from "../../testing/sample.ts";
import { openTestStore, storeDirectory } from "../../testing/world.ts";

test("compaction: its input is deleted only once its output is durable and listed", async () => {
  const { disk, keys, store } = await sampleStore();
  await store.close();
  keys.keyId = 2;
  await checkDurability({
    disk,
    run: async (on) =>
      expect(await openTestStore(on, keys).compactor.rewrite(1)).toMatchObject({ segmentsLeft: 0 }),
    // The directory sync after a deletion may fail, because the deletion is repeated later.
    at: (_, path) => path !== storeDirectory,
    check(found, { isDone }) {
      const recovered = openTestStore(found, keys);
      for (const n of [1, 2, 3]) expect(readText(recovered, `k${n}`)).toBe(`value ${n}`);
      if (isDone) expect([...recovered.closedSegments()]).toMatchObject([{ header: { keyId: 2 } }]);
    },
  });
});

test("compaction: a rewrite waits until the store has left its key", {
  tags: "virtual-time",
}, async () => {
  const { keys, store } = await sampleStore();
  onTestFinished(() => store.close());
  const { compactor } = store;
  compactor.order({ keyId: 1, bytesPerSecond: Number.POSITIVE_INFINITY, paused: false });
  await pause(10);
  expect(compactor.compactedBytes).toBe(0);
  keys.keyId = 2;
  await store.rotate();
  compactor.wake();
  await until(() => compactor.rewriteProgress(1).segmentsLeft === 0);
});

test.for([
  [128, 2],
  [1 << 20, 1],
])("compaction: with %i bytes for hints, two segments take %i", async ([hintBytes, count]) => {
  const { disk, keys, store } = await sampleStore();
  await store.close();
  keys.keyId = 2;
  const compactor = { automatic: false, bytesPerSecond: Number.POSITIVE_INFINITY, hintBytes };
  const opened = openTestStore(disk, keys, { compactor });
  onTestFinished(() => opened.close());
  await opened.compactor.rewrite(1);
  expect([...opened.closedSegments()].length).toBe(count);
});
