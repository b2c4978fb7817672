// Goal: RANDOMKEY finds each of a few keys about equally often, wherever they lie in the index.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { openTestNode } from "../../node/testing/harness.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";

test("random key: no key hides behind its neighbour", async () => {
  const { node, run } = await openTestNode(new MemoryDisk());
  for (const name of "abcdefgh") await run("set", name, "v");
  await node.checkpoint();
  const drawn: string[] = [];
  for (let n = 0; n < 1600; n++) drawn.push(await run("randomkey"));
  const counts = [...Map.groupBy(drawn, String).values()].map(({ length }) => length);
  // The mean is 200, with a standard deviation of 13.
  expect(counts.filter((count) => count > 110)).toHaveLength(8);
  await node.close();
});
