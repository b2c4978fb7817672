// Goal: a measurement counts every key once, in its slot, whether it is in memory or only on disk.
// @module-tag virtual-time
// @module-tag slow
import { expect, test } from "vitest";
import { slotCount } from "../../base/slots.ts";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { Args } from "../../state/commands/args.ts";
import { look } from "../../state/commands/look.ts";
import { slotOf } from "../../state/commands/slot.ts";
import { discardReply } from "../../state/machine/discard.ts";
import { measureSlots } from "./slot-sizes.ts";

test("slot sizes: the parts add up to MEMORY USAGE, also after a restart", async () => {
  const disk = new MemoryDisk();
  const first = await openTestNode(disk);
  const names = Array.from({ length: 500 }, (_, n) => `key:${n}`);
  await first.run("MSET", ...names.flatMap((name, n) => [name, "v".repeat(n)]));
  await first.run("HSET", "large", ...names.flatMap((name) => [name, "v".repeat(200)]));
  await first.node.close();
  const { node } = await openTestNode(disk);
  const found = new Array<number>(slotCount).fill(0);
  let cursor = 0;
  do {
    const part = await measureSlots(node, cursor, 1);
    for (const [slot, bytes] of part.bytes.entries()) found[slot] += bytes;
    cursor = part.cursor;
  } while (cursor !== 0);
  const expected = new Array<number>(slotCount).fill(0);
  const byName = look(({ db }) => {
    for (const key of [...names, "large"].map((name) => Buffer.from(name)))
      expected[slotOf(key)] += db.memoryBytes(key);
  });
  node.engine.read(byName, 0, new Args(), discardReply);
  expect(found).toEqual(expected);
  expect(found[slotOf(Buffer.from("large"))]).toBeGreaterThan(100_000);
  await node.close();
});
