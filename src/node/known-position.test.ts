// Goal: a single node refuses an old copy of its data directory beside a newer state directory, and
// no crash makes it refuse its own data.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { loadPrimitives } from "../platform/crypto/primitives.ts";
import { systemRandom } from "../platform/crypto/random.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { rewriteFile } from "../storage/store/testing/faults.ts";
import { KnownData } from "./known-database.ts";
import { stateFolderOf } from "./state-directory.ts";
import { openTestNode, smallOptions, type TestNode } from "./testing/harness.ts";
import { verifyDirectory } from "./verify/directory.ts";

const recordPath = `${stateFolderOf("/state", "/data")}/data.json`;
const everysec = { appendfsync: "everysec" } as const;
const afterPowerLoss = (disk: MemoryDisk): MemoryDisk => disk.fork({ kind: "dropped" });

function withStateOf(current: MemoryDisk, data: MemoryDisk): MemoryDisk {
  rewriteFile(data, recordPath, afterPowerLoss(current).readFile(recordPath));
  return data;
}

async function problemsOf(disk: MemoryDisk): Promise<string> {
  // Opening the KEK of the test nodes removes it from the environment.
  process.env.STRONGROOM_TEST_KEK = "07".repeat(32);
  const deps = { disk, random: systemRandom, primitives: loadPrimitives(), stateDir: "/state" };
  const { corruption } = await verifyDirectory(deps, "/data", smallOptions.keks);
  return corruption.map(({ problem }) => problem).join();
}

const changes: Record<string, (node: TestNode) => Promise<unknown>> = {
  "a deleted user": ({ node }) => node.engine.users.delete(["former"]),
  "a key rotation": ({ node }) => node.rotate("storage"),
  "a write before a clean stop": ({ node, run }) => run("set", "k", "v").then(() => node.close()),
};

for (const [name, change] of Object.entries(changes))
  test(`rollback: a copy from before ${name} starts only after it is accepted`, async () => {
    const disk = new MemoryDisk();
    const running = await openTestNode(disk, everysec);
    await running.node.engine.users.set("former", ["on"]);
    const old = afterPowerLoss(disk);
    await change(running);
    expect(await problemsOf(afterPowerLoss(disk))).toBe("");
    expect(await problemsOf(withStateOf(disk, old))).toContain("DATA_DIR_ROLLED_BACK");
    await expect(openTestNode(old)).rejects.toThrow("DATA_DIR_ROLLED_BACK");
    const known = KnownData.claim(old, "/state", "/data");
    known.forget();
    known.release();
    await (await openTestNode(old)).node.close();
    await running.node.close();
  });

test("rollback: a copy with a longer log of another history is refused", async () => {
  const disk = new MemoryDisk();
  await (await openTestNode(disk)).node.close();
  const clone = afterPowerLoss(disk);
  await (await openTestNode(disk)).node.close();
  const elsewhere = await openTestNode(clone);
  for (let n = 0; n < 20; n++) await elsewhere.run("incr", "n");
  await elsewhere.node.close();
  await expect(openTestNode(withStateOf(disk, clone))).rejects.toThrow("DATA_DIR_ROLLED_BACK");
});

test("rollback: a power loss right after any record causes no refusal", {
  tags: "slow",
}, async () => {
  const disk = new MemoryDisk();
  const images: MemoryDisk[] = [];
  const replace = disk.replaceFileAsync.bind(disk);
  disk.replaceFileAsync = async (path, data) => {
    if (path !== recordPath) return replace(path, data);
    disk.replaceFile(path, data);
    images.push(afterPowerLoss(disk));
  };
  const { node, run } = await openTestNode(disk, everysec);
  for (let round = 0; round < 6; round++) {
    const changing = round % 3 ? node.engine.users.set(`u${round}`, []) : node.rotate("log");
    // These writes are applied together with the change, but are not durable yet.
    const writes: Promise<string>[] = [];
    for (let n = 0; n < 10; n++) {
      await new Promise(setImmediate);
      writes.push(run("incr", "n"));
    }
    await Promise.all([changing, ...writes]);
  }
  await node.close();
  expect(images.length).toBeGreaterThan(6);
  for (const image of images) await (await openTestNode(image, everysec)).node.close();
});

test("rollback: a state directory that cannot be written raises an alarm", async () => {
  const disk = new MemoryDisk();
  const { node, alarms } = await openTestNode(disk);
  disk.fail("rename", "ENOSPC");
  await node.engine.users.set("app", ["on"]);
  expect(alarms).toEqual([expect.stringContaining("position-unrecorded")]);
  await node.close();
});
