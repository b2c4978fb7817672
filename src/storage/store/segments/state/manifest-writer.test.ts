// Goal: the manifest lists no file before that is durable, and no file is deleted before a durable
// manifest has given it up.
// @module-tag slow
import { expect, test } from "vitest";
import { checkDurability, checkPowerCuts } from "../../../../platform/testing/durability.ts";
import { MemoryDisk } from "../../../../platform/testing/memory-disk.ts";
import { TestKeys } from "../../testing/keys.ts";
import { Oracle, openTestStore } from "../../testing/world.ts";

test("manifest: no commit is lost in a flush, a rotation or a compaction", async () => {
  let keys = new TestKeys();
  let oracle = new Oracle();
  const procedure: Parameters<typeof checkPowerCuts>[0] = {
    disk: new MemoryDisk(),
    async run(disk, acknowledge) {
      keys = new TestKeys();
      oracle = new Oracle();
      const store = openTestStore(disk, keys);
      await oracle.flush(store);
      acknowledge(1);
      keys.keyId = 2;
      await store.rotate();
      await store.compactor.rewrite(1);
      await oracle.flush(store);
      acknowledge(2);
      await store.close();
    },
    check(found, { acknowledged }) {
      const store = openTestStore(found, keys);
      expect(store.durable.number).toBeGreaterThanOrEqual(acknowledged);
      expect(oracle.differences(store)).toEqual([]);
    },
  };
  await checkPowerCuts(procedure);
  await checkDurability({ ...procedure, at: (_, path) => path.endsWith("MANIFEST") });
});
