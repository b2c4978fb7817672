// Goal: only a death with a known cause counts against the work that was running, two of them stop
// that work, and ACL UNBLOCK resumes it.
// Method: a copy of the disk inside the work stands for a death. The kernel's count of
// out-of-memory kills distinguishes it from a kill from outside.
// @module-tag virtual-time
// @module-tag slow

import { expect, onTestFinished, test, vi } from "vitest";
import { closeAll, inStep, TestCluster } from "../cluster/testing/nodes.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import { nameTag, type WorkKind, workKind } from "../replica/api/activity.ts";
import type { NodeOptions } from "../replica/api/api.ts";
import { ReplicaJobs } from "../replica/jobs.ts";
import { SearchClient } from "../replica/search/testing/client.ts";
import { lcs } from "../state/commands/strings/lcs.ts";
import { SearchIndex } from "../state/search/index/search-index.ts";
import { liftBlocks } from "../stored-settings/blocked-commands.ts";
import { replicaOf } from "./restore/testing/rig.ts";
import { openTestNode } from "./testing/harness.ts";
import { boot, idleWatchdog as watchdog } from "./testing/poison.ts";

async function openRig() {
  let disk = boot(new MemoryDisk({ maps: true }));
  let kills = 0;
  const open = (options: Partial<NodeOptions> = {}) => openTestNode(disk, options, { watchdog });
  const client = new SearchClient(await open());
  onTestFinished(() => client.node.node.close());
  const restart = async (next = disk, options: Partial<NodeOptions> = {}): Promise<void> => {
    await client.node.node.close();
    disk = next;
    client.node = await open(options);
  };
  const death = (isOutOfMemory = true): MemoryDisk => {
    const copy = disk.fork({ kind: "kept" });
    if (isOutOfMemory) copy.replaceFile("/proc/vmstat", Buffer.from(`oom_kill ${++kills}\n`));
    return copy;
  };
  const replica = () => replicaOf(client.node);
  return {
    client,
    restart,
    replica,
    killNeighbor: () => disk.replaceFile("/proc/vmstat", Buffer.from(`oom_kill ${++kills}\n`)),
    dieIn: (kind: WorkKind, subject: number) =>
      restart(replica().node.activity.run(kind, subject, death)),
    async dieInRead(isOutOfMemory: boolean): Promise<void> {
      let copy = disk;
      const spy = vi.spyOn(lcs, "run").mockImplementation((_context, _parsed, reply) => {
        copy = death(isOutOfMemory);
        reply.ok();
      });
      expect(await client.send("LCS a b").finally(() => spy.mockRestore())).toBe("OK");
      await restart(copy);
    },
    unblock: () => liftBlocks(replica().engine.users.rows, null, replica().node.clock.nowMs()),
    alarm: (start: string) => until(() => client.node.alarms.some((one) => one.startsWith(start))),
  };
}

test("crashes: a user is blocked for two of its own, never for kills from outside", async () => {
  const { client, dieInRead, restart, unblock, alarm } = await openRig();
  for (const isOutOfMemory of [false, false, true, false, true]) await dieInRead(isOutOfMemory);
  expect(await client.send("LCS a b")).toMatch(/^-ERR \[COMMAND_BLOCKED\].*lcs/);
  expect(await client.node.run("lcs", "a", "b")).not.toContain("BLOCKED");
  expect(await client.send("GET a")).toBeNull();
  await alarm("work-crashed: command lcs of user default: the process ran out of memory");
  await alarm("command-blocked: command lcs of user default, for 600 s");
  await restart();
  expect(await client.send("LCS a b")).toContain("COMMAND_BLOCKED");
  expect(await unblock()).toBe(1);
  expect(await client.send("LCS a b")).toBe("");
});

test("crashes: a suspended job fails visibly until it is resumed", async () => {
  const { replica, dieIn, restart, unblock, alarm } = await openRig();
  await dieIn(workKind.job, nameTag("chore"));
  expect(replica().jobs.isSuspended("chore")).toBe(false);
  await dieIn(workKind.job, nameTag("chore"));
  await restart();
  let runs = 0;
  const job = replica().jobs.whileServing("chore", { backoff: 1e9 }, async () => runs++);
  await alarm("job-suspended");
  await until(() => job.problem.includes("JOB_SUSPENDED"));
  expect(replica().jobs.failing).toEqual([{ name: "chore", problem: job.problem }]);
  expect(runs).toBe(0);
  await unblock();
  await until(() => runs > 0);
  expect(replica().jobs.failing).toEqual([]);
});

test("crashes: an earlier out-of-memory kill of another process is no evidence", async () => {
  const { client, replica, killNeighbor, dieInRead } = await openRig();
  for (let n = 0; n < 2; n++) {
    await client.setUp("SET c 1");
    const noted = vi.spyOn(replica().node.activityFile, "noteSurvival");
    killNeighbor();
    await until(() => noted.mock.calls.length > 0);
    await dieInRead(false);
  }
  expect(await client.send("LCS a b")).toBe("");
});

test("crashes: the job that reports them can be resumed too", async () => {
  const { replica, dieIn, unblock } = await openRig();
  for (let n = 0; n < 2; n++) await dieIn(workKind.job, nameTag("crash-reports"));
  expect(replica().jobs.isSuspended("crash-reports")).toBe(true);
  await unblock();
  await until(() => !replica().jobs.isSuspended("crash-reports"));
});

test("crashes: the jobs of a member are watched while it is still joining", async () => {
  const watch = vi.fn();
  const limitTurns = vi.fn();
  const tick = vi.spyOn(ReplicaJobs.prototype, "tick");
  onTestFinished(() => tick.mockRestore());
  const deps = { watchdog: { ...watchdog, watch, limitTurns } };
  const { node } = await new TestCluster().open("a", {}, deps);
  await node.close();
  expect(watch).toHaveBeenCalledOnce();
  expect(watch).toHaveBeenCalledBefore(tick);
  expect(limitTurns).toHaveBeenCalledBefore(tick);
});

test.for([
  { causes: ["memory", "memory"], apartMs: 10_000, copies: true },
  { causes: ["memory", "memory"], apartMs: 3_600_000, copies: false },
  { causes: ["memory", "signal"], apartMs: 10_000, copies: false },
  { causes: ["memory"], apartMs: 0, copies: false },
] as const)(
  "crashes: after $causes in flushes $apartMs ms apart, a member copies the data: $copies",
  async ({ causes, apartMs, copies }) => {
    const cluster = new TestCluster();
    const nodes = [await cluster.open("a")];
    onTestFinished(() => closeAll(nodes));
    const restart = async (): Promise<boolean> => {
      await nodes.splice(1).at(0)?.node.close();
      nodes.push(await cluster.open("b", {}, { watchdog }));
      await inStep(nodes);
      return nodes[1].alarms.some((one) => one.startsWith("snapshot-received"));
    };
    await restart();
    await nodes[0].run("set", "k", "v");
    await inStep(nodes);
    const { activityFile, clock } = replicaOf(nodes[1]).node;
    const flush = { kind: workKind.none, subject: 0, user: 0 };
    for (const [n, cause] of causes.entries())
      activityFile.add({ ...flush, cause, atMs: clock.nowMs() + n * apartMs });
    expect(await restart()).toBe(copies);
    await until(() => nodes[1].alarms.some((one) => one.startsWith("work-crashed")));
    expect(await restart()).toBe(false);
  },
);

/** The definitions have the versions 0 to 4. Indexes 1 and 3 are equal. */
const fields = ["a", "b", "c", "b", "d"];

test.for([
  { deaths: [1], suspended: [] },
  { deaths: [1, 1], suspended: [1, 3] },
  { deaths: [3, 1], suspended: [1, 3] },
  { deaths: [3, 2], suspended: [2, 3, 4] },
  { deaths: [4, 4, 2, 1], suspended: [0, 1, 2, 3, 4] },
])("crashes: those in indexes $deaths suspend $suspended", async ({ deaths, suspended }) => {
  const { client, dieIn, unblock, replica } = await openRig();
  await client.setUp(...fields.map((field, n) => `FT.CREATE i${n} SCHEMA ${field} TAG`));
  for (const version of deaths) await dieIn(workKind.index, version);
  await client.setUp("HSET k a x");
  const results = () => Promise.all(fields.map((_, n) => client.keys(`i${n}`, "*")));
  const error = expect.stringMatching(/SEARCH_INDEX_SUSPENDED.*FT.DROPINDEX.*ACL UNBLOCK/);
  expect(await results()).toEqual(fields.map((_, n) => (suspended.includes(n) ? error : ["k"])));
  expect(replica().search.metrics()).toMatchObject({ suspended: suspended.length, discarded: 0 });
  await unblock();
  expect(await results()).toEqual(fields.map(() => ["k"]));
});

test("crashes: after the first one, its index is built last", async () => {
  const { client, dieIn } = await openRig();
  await client.setUp(...["a", "b", "c"].map((name) => `FT.CREATE ${name} SCHEMA ${name} TAG`));
  await client.setUp("HSET k a x", "HSET l a x");
  for (const name of "abc") await client.keys(name, "*");
  const indexed = vi.spyOn(SearchIndex.prototype, "indexNext");
  onTestFinished(() => indexed.mockRestore());
  await dieIn(workKind.index, 0);
  expect(await client.keys("a", "*")).toHaveLength(2);
  const order = (indexed.mock.contexts as SearchIndex[]).map(
    ({ schema }) => schema.definition.version ?? 0,
  );
  expect(order.join("")).toMatch(/^[12]{4,}0+$/);
});

test("with indexing off, queries fail, and an index can be examined and dropped", async () => {
  const { client, restart, unblock, replica } = await openRig();
  await client.setUp("FT.CREATE i SCHEMA a TAG", "FT.CREATE j SCHEMA a TAG");
  await restart(undefined, { searchIndexing: "off" });
  await client.setUp("HSET k a x");
  await unblock();
  expect(await client.keys("i", "*")).toContain("SEARCH_INDEXING_OFF");
  expect((await client.info("i"))["Index Errors"]).toContain("suspended");
  expect(replica().search.isRebuilding).toBe(false);
  expect(await client.send("FT.DROPINDEX i")).toBe("OK");
  await restart();
  expect(await client.keys("j", "*")).toEqual(["k"]);
});
