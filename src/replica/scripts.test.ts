// Goal: after a restart, no script waits for the interpreter. Nodes without scripts create none.
// @module-tag virtual-time

import { expect, test, vi } from "vitest";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { ScriptRuntime } from "../state/lua/runtime.ts";

test("scripts: a node that has some creates the interpreter after its start", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  await first.run("script", "load", "return 1");
  await first.node.close();
  const prepare = vi.spyOn(ScriptRuntime.prototype, "prepare");
  const second = await openTestNode(disk);
  const empty = await openTestNode(new MemoryDisk());
  await until(() => prepare.mock.calls.length > 0);
  await pause(300);
  expect(prepare).toHaveBeenCalledOnce();
  await Promise.all([second.node.close(), empty.node.close()]);
});
