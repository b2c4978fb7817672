// Goal: a listing that lacks a corrupted record ends with an error, but hides no readable key.
// Method: records of a node in memory are corrupted while nothing is cached.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { corruptValue } from "../../node/testing/corruption.ts";
import { pause } from "../../platform/testing/wait.ts";
import { stepKeys } from "../read/key-listing.ts";
import { openSearchNode } from "../search/testing/rig.ts";

const incomplete = /^-?ERR \[STORE_RESULT_INCOMPLETE\].*--acknowledge store-corrupted/;

async function withCorruption(count: number, ...expiry: (string | number)[]) {
  const rig = await openSearchNode();
  const { client, disk } = rig;
  await client.setUp(["MSET", ...Array.from({ length: count }, (_, n) => [`k${n}`, 1]).flat()]);
  await client.setUp(
    ["SET", "bad", "x".repeat(5000), ...expiry],
    ["SET", "next", "x".repeat(7000)],
  );
  await client.node.node.engine.evictAll();
  corruptValue(disk, 5000);
  /** The number of keys that a whole SCAN returns, and its last cursor or its error. */
  const scan = async (): Promise<[number, unknown]> => {
    const keys = new Set<string>();
    for (let cursor = "0"; ;) {
      const reply = await client.send("SCAN", cursor, "COUNT", 50);
      if (!Array.isArray(reply)) return [keys.size, reply];
      for (const key of reply[1] as string[]) keys.add(key);
      cursor = String(reply[0]);
      if (cursor === "0") return [keys.size, cursor];
    }
  };
  const accept = () => client.node.node.acknowledgeAlarm("store-corrupted");
  return { ...rig, scan, accept };
}

test.for([300, 5 * stepKeys])("losses: listings of %d keys fail at their end", async (count) => {
  const { client, scan, restart } = await withCorruption(count);
  for (let round = 0; round < 2; round++) {
    expect(await scan()).toEqual([count + 1, expect.stringMatching(incomplete)]);
    expect(await client.send("KEYS k*")).toMatch(incomplete);
    expect(await client.send("RANDOMKEY")).toMatch(/^(k\d+|next)$/);
    await restart();
  }
  await client.setUp("DEL bad");
  expect(await scan()).toEqual([count + 1, "0"]);
});

test("losses: an accepted one outlasts a restart, and covers no later one", async () => {
  const { client, disk, scan, accept, restart } = await withCorruption(10);
  await scan();
  accept();
  await pause(2000);
  await restart();
  expect(await scan()).toEqual([11, "0"]);
  expect(await client.send("KEYS *")).toHaveLength(11);
  await client.node.node.engine.evictAll();
  corruptValue(disk, 7000);
  expect(await scan()).toEqual([10, expect.stringMatching(incomplete)]);
});

test("losses: none can be accepted in advance", async () => {
  const { scan, accept } = await withCorruption(10);
  accept();
  expect(await scan()).toEqual([11, expect.stringMatching(incomplete)]);
});

test("losses: a corrupted key that has expired is not missing", async () => {
  const { scan } = await withCorruption(10, "EX", 2);
  await pause(4000);
  expect(await scan()).toEqual([11, "0"]);
});
