// Goal: a rewrite whose last step keeps failing raises an alarm, and finishes once the cause ends.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { eventsOf } from "../../backup/write/testing/rig.ts";
import { replicaOf } from "../../node/restore/testing/rig.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { until } from "../../platform/testing/wait.ts";

test("rewrite: a failure to finish is reported", { tags: "slow" }, async () => {
  const opened = await openTestNode(new MemoryDisk());
  const { node } = opened;
  await opened.run("set", "key", "value");
  await node.checkpoint();
  await node.rotate("storage");
  const removal = vi.spyOn(replicaOf(opened).store, "removed").mockRejectedValue(new Error("EIO"));
  await node.keys.startRewrite("1".repeat(32), 1, 0);
  await until(() => eventsOf(opened).includes("rewrite-failed"));
  expect(node.keys.rewrite(1)?.state).toBe("running");
  removal.mockRestore();
  await until(() => node.keys.rewrite(1)?.state === "done");
  await node.close();
});
