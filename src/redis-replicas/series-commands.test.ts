// Goal: a replica has the same time series and working rules, but receives only what has changed.
// Method: a database in memory repeats the stream. Like Redis, it applies rules by itself.
// @module-tag virtual-time
// @module-tag slow
import { expect, onTestFinished, test } from "vitest";
import { Database } from "../import/testing/rdb.ts";
import { seriesView } from "../import/testing/series.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { commandsIn, TestFollower } from "./testing/follower.ts";

const serving = { redisReplicas: "redis-7.4", redisReplicasTypes: ["timeseries"] } as const;
const keys = ["s", "sum", "twa", "small", "other"];
const prepared = [
  "TS.CREATE s",
  "TS.CREATE sum RETENTION 400",
  "TS.CREATE twa",
  "TS.CREATE small",
  "TS.CREATERULE s sum AGGREGATION sum 10",
  "TS.CREATERULE s twa AGGREGATION twa 20",
  "TS.CREATERULE s small AGGREGATION avg 500",
  `TS.MADD ${Array.from({ length: 200 }, (_, n) => `s ${5 * n} ${n}`).join(" ")}`,
];

async function open() {
  const node = await openTestNode(new MemoryDisk(), serving);
  onTestFinished(() => node.node.close());
  // It gets the commands of the clients, because it is easier to read than the node.
  const model = new Database();
  const run = async (lines: readonly string[]): Promise<void> => {
    const commands = lines.map((line) => line.toLowerCase().split(" "));
    for (const words of commands) model.reply(words);
    await node.exec(...commands);
  };
  await run(prepared);
  const follower = await new TestFollower(node).online();
  const replica = await new Database().load(Buffer.from(follower.snapshot, "latin1"));
  /** Runs one transaction. @returns the names and keys of the commands that the replica gets. */
  const repeat = async (...lines: string[]): Promise<string[]> => {
    const start = follower.text.length;
    await run(lines);
    await follower.commands();
    expect(follower.error).toBe(undefined);
    const commands = [...commandsIn(follower.text.slice(start))];
    for (const words of commands) replica.call(...words);
    for (const key of keys) {
      const viewOf = (side: Database) => side.call("EXISTS", key) && seriesView(side, key);
      expect(viewOf(replica), `${lines}: ${key}`).toEqual(viewOf(model));
    }
    return commands.filter(([name]) => name !== "SELECT").map(([name, key]) => `${name} ${key}`);
  };
  return repeat;
}

test("series: a long one is sent as its changes, and its destinations after it", async () => {
  const repeat = await open();
  expect(await repeat("TS.ADD s 996 nan")).toEqual(["TS.ADD s"]);
  expect(await repeat("TS.INCRBY sum 1 TIMESTAMP 990", "TS.ADD s 1000 -0")).toEqual([
    ...["TS.ADD s", "TS.ADD sum", "TS.ADD sum", "TS.ADD twa", "RESTORE small"],
  ]);
  expect(await repeat("TS.INCRBY s 0.1 TIMESTAMP 1000")).not.toContain("RESTORE s");
  expect(await repeat("TS.ADD s 903 7")).toEqual([
    ...["TS.ADD s", "TS.DEL sum", "TS.ADD sum", "TS.DEL twa", "TS.ADD twa", "RESTORE small"],
  ]);
  expect(await repeat("TS.DEL s 700 800")).toContain("TS.DEL s");
  expect(await repeat("PEXPIREAT s 4000000000000")).toEqual(["PEXPIREAT s"]);
});

test("series: it is sent whole if no command of Redis repeats the change", async () => {
  const repeat = await open();
  expect(await repeat("TS.ALTER s DUPLICATE_POLICY LAST IGNORE 5 5")).toEqual(["RESTORE s"]);
  expect(await repeat("TS.ADD s 996 200 ON_DUPLICATE SUM")).toEqual(["RESTORE s"]);
  expect(await repeat("TS.MADD s 1001 1e308 s 1002 1.5e308 s 1010 1")).toContain("RESTORE sum");
  expect(await repeat("TS.DEL sum 900 +")).toEqual(["RESTORE sum"]);
  await repeat("RENAME twa other", "TS.ADD s 1100 9");
  await repeat("TS.DELETERULE s other", "TS.ADD s 1200 99");
  await repeat("DEL sum", "TS.ADD s 1300 999", "TS.ADD sum 1 1");
  await repeat("RENAME s other", "TS.ADD other 1600 1");
  await repeat("TS.ADD other 2100 100");
});

test("series: random transactions leave both sides equal", async () => {
  const repeat = await open();
  let seed = 1;
  const below = (bound: number): number => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % bound;
  };
  let now = 1000;
  const line = (): string => {
    const key = below(4) === 0 ? keys[below(4)] : "s";
    const past = now - below(300);
    now += below(3) === 0 ? below(200) : below(8);
    const choices = [
      `TS.ADD s ${now} ${below(99) / 7}`,
      `TS.INCRBY s 1.5 TIMESTAMP ${now}`,
      `TS.ADD ${key} ${past} ${below(99)} ON_DUPLICATE SUM`,
      `TS.DEL ${key} ${past} ${past + below(50)}`,
    ];
    return below(40) === 0 ? `TS.ALTER ${key} LABELS n ${now}` : choices[below(4)];
  };
  for (let round = 0; round < 80; round++)
    await repeat(...Array.from({ length: 1 + below(6) }, line));
});
