// Goal: a restore and an export outlast an outage of a KEK or of the destination at any step.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { StrongroomError } from "../../base/errors.ts";
import type { OpenKek } from "../../crypto/kek/kek-set.ts";
import { erase, untilState } from "../../key-management/testing/erasing.ts";
import { Providers } from "../../key-management/testing/providers.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { smallOptions } from "../testing/harness.ts";
import { exportRdb } from "./export.ts";
import { BackupRig, shipped } from "./testing/rig.ts";

/** KEKs whose calls fail while `isDown` returns true. */
function unreliable(isDown: () => boolean): OpenKek {
  const { open } = new Providers();
  const call = async (work: () => Promise<Buffer>): Promise<Buffer> => {
    if (isDown()) throw new StrongroomError("KEK_UNAVAILABLE");
    return work();
  };
  return async (spec) => {
    const kek = await open(spec);
    return {
      ...kek,
      wrap: (dek, binding) => call(() => kek.wrap(dek, binding)),
      unwrap: (wrapped, binding) => call(() => kek.unwrap(wrapped, binding)),
    };
  };
}

test("a restore repeats each call of a KEK that does not answer", { tags: "slow" }, async () => {
  let calls = 0;
  let failing = 0;
  const rig = new BackupRig(
    new MemoryObjects(),
    unreliable(() => ++calls === failing),
  );
  const node = await rig.open(new MemoryDisk());
  await node.run("mset", "kept", "1", "customer:1", "2");
  await shipped(node);
  const target = { by: "index", value: node.node.status().appliedIndex } as const;
  await untilState(node, await erase(node, "customer:"), "expiring");
  await node.node.close();
  rig.retryMs = 600_000;
  rig.scheduler = { ...systemScheduler, delay: async () => {} };
  calls = 0;
  await rig.restore({ target });
  // A new key takes two calls in a row, and one of them is enough.
  for (failing = calls; failing > 0; failing -= 2) {
    calls = 0;
    await rig.restore({ target });
  }
  expect(await rig.restored({ target }, (one) => one.run("dbsize"))).toBe(":1\r\n");
});

test("a repeated export keeps its downloads, and leaves no plaintext in between", async () => {
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const node = await rig.open(new MemoryDisk());
  await shipped(node);
  await node.run("set", "k", "v");
  await node.node.close();
  const disk = new MemoryDisk();
  disk.makeDirectory("/out");
  const request = { ...smallOptions, file: "/out/dump.rdb", dialect: "redis" } as const;
  const run = () =>
    rig.planned({}, (cuts, deps) => exportRdb({ ...request, cuts }, { ...deps, disk }));
  const manifest = "/out/dump.rdb.restoring/group-0/store/MANIFEST";
  objects.fault = () => (disk.status(manifest) === null ? null : "down");
  await expect(run()).rejects.toThrow("RESTORE_SUSPENDED");
  expect(disk.list("/out")).toEqual(["dump.rdb.restoring"]);
  objects.fault = (_, name) => (name.includes("/data/") ? "down" : null);
  expect((await run()).keys).toBe(1);
  expect(disk.list("/out")).toEqual(["dump.rdb"]);
});
