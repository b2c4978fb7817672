// Goal: the keyring file is always whole, and nothing relies on a version that is not durable.
import { expect, test } from "vitest";
import { checkDurability, diskOf } from "../platform/testing/durability.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { probeDirectorySync } from "./guards.ts";
import { KeyringFileKeeper, readKeyringFile } from "./keeper.ts";
import { TestKek, TestNode, testRandom } from "./testing/world.ts";

async function started() {
  const parts = { disk: new MemoryDisk(), random: testRandom(), keks: [new TestKek(7)] };
  const { keeper, macs } = await TestNode.start(parts);
  const keeperOn = (disk: MemoryDisk) => new KeyringFileKeeper(disk, "/data", macs, null);
  return { document: keeper.document, epoch: keeper.epochOf(1), keeperOn };
}

test("keeper: an epoch is durable before it is announced or returned", async () => {
  const { document, epoch, keeperOn } = await started();
  await checkDurability({
    disk: diskOf({ "/data/": "" }),
    async run(disk, acknowledge) {
      const keeper = keeperOn(disk);
      keeper.onWrite = () => acknowledge(keeper.epochOf(1));
      try {
        await keeper.write(document);
        await keeper.raiseEpochs(new Map([[1, epoch + 1]]));
        acknowledge(epoch + 1);
        await keeper.take(() => ({ epochs: new Map([[1, epoch + 2]]) }));
        acknowledge(epoch + 2);
        await keeper.noteDurable(100);
      } finally {
        keeper.onWrite();
      }
    },
    check(found, { acknowledged }) {
      const stored = readKeyringFile(found, "/data")?.document.keys.get(1)?.localEpoch ?? 0;
      expect(stored).toBeGreaterThanOrEqual(acknowledged);
    },
    isRepeatable: true,
  });
});

test("keeper: no keys are written into a folder whose name cannot be synced", async () => {
  const { document, keeperOn } = await started();
  const disk = new MemoryDisk({ noDirectorySync: true });
  await expect(keeperOn(disk).write(document)).rejects.toThrow("EINVAL");
  expect(disk.contents().size).toBe(0);
});

test("probes: they fail if a sync fails", async () => {
  const { keeperOn } = await started();
  const disk = diskOf({ "/data/encryption/": "" });
  disk.fail("sync", "EIO");
  await expect(keeperOn(disk).probe()).rejects.toThrow("EIO");
  disk.fail("syncDirectory", "EIO");
  expect(() => probeDirectorySync(disk, "/data")).toThrow("EIO");
});
