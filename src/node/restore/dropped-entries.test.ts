// Goal: no restore runs an entry that its database has dropped, wherever the target lies.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { throwBug } from "../../platform/testing/bug.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import type { TestNode } from "../testing/harness.ts";
import { boot, poisonAppend, poisonKey } from "../testing/poison.ts";
import { atIndex, BackupRig, shipped } from "./testing/rig.ts";

const counter = (node: TestNode): Promise<string> => node.run("incrby", "n", "0");

test("restores to before, at and after a dropped entry succeed", async () => {
  const rig = new BackupRig(new MemoryObjects());
  const disk = boot(new MemoryDisk());
  using _ = poisonAppend(() => throwBug("poison"));
  const first = await rig.open(disk);
  await shipped(first);
  await first.run("incr", "n");
  await shipped(first);
  const index = first.node.status().appliedIndex + 1;
  await Promise.allSettled([first.run("incrby", "n", "100"), first.run("append", poisonKey, "x")]);
  await first.node.close().catch(() => {});
  const second = await rig.open(disk);
  await second.run("incr", "n");
  await shipped(second);
  await second.node.close();
  for (const at of [index - 1, index, index + 1])
    expect(await rig.restored({ target: atIndex(at) }, counter), `entry ${at}`).toBe(":1\r\n");
  expect(await rig.restored({}, counter)).toBe(":2\r\n");
});
