// Goal: whenever a drill, a read of earlier keys or an export is killed, the KEK cannot open what
// it leaves behind. Method: search the files before every change to the disk. The keyring file and
// each segment, manifest and log file contain the cluster id, unless they are encrypted again.
// @module-tag virtual-time
import { expect, onTestFinished, test, vi } from "vitest";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { smallOptions } from "../testing/harness.ts";
import { drill } from "./drill.ts";
import { exportRdb } from "./export.ts";
import { readPastKeys } from "./past-keys.ts";
import { BackupRig, replicaOf, shipped } from "./testing/rig.ts";

async function started() {
  const disk = new MemoryDisk();
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const node = await rig.open(disk);
  onTestFinished(() => node.node.close());
  await shipped(node);
  await node.run("set", "k", "v");
  await shipped(node);
  disk.makeDirectory("/space");
  const commands = {
    drill: () =>
      rig.planned({}, (cuts, deps) =>
        drill({ ...smallOptions, cuts, workDir: "/space" }, { ...deps, disk }),
      ),
    export: () =>
      rig.planned({}, (cuts, deps) => {
        const request = { ...smallOptions, cuts, file: "/space/out", dialect: "redis" } as const;
        return exportRdb(request, { ...deps, disk });
      }),
    get: () =>
      rig.planned({}, (_, { source }) => {
        const parts = {
          node: replicaOf(node).node,
          source,
          erasure: node.node.erasure,
          timeline: "",
          usedBytes: () => 0,
        };
        const wanted = { database: 0, keys: [Buffer.from("k")], prefixes: [] };
        return readPastKeys(parts, { ...wanted, target: { by: "newest" } }, async () => {});
      }),
  };
  return { disk, objects, node, commands };
}

test.each(["drill", "export", "get"] as const)(
  "temporary copies: no file of `backup %s` is ever readable",
  { tags: "slow" },
  async (name) => {
    const { disk, node, commands } = await started();
    const { clusterId } = node.node.status();
    const seen = new Set<string>();
    const readable = new Set<string>();
    const step = disk.step.bind(disk);
    vi.spyOn(disk, "step").mockImplementation((...args) => {
      for (const [path, bytes] of disk.contents()) {
        if (!/^\/(space|data\/past)\//.test(path)) continue;
        seen.add(path);
        if (bytes.includes(clusterId) || bytes.includes(clusterId, 0, "hex")) readable.add(path);
      }
      return step(...args);
    });
    await commands[name]();
    expect([...seen].join()).toContain("store/MANIFEST");
    expect([...readable]).toEqual([]);
  },
);

test("temporary copies: a drill removes those of killed drills only", async () => {
  const { disk, commands } = await started();
  const [killed, running] = ["a", "b"].map((digit) => `strongroom-drill-${digit.repeat(24)}`);
  for (const name of [killed, running, "strongroom-drill-notes"])
    disk.makeDirectory(`/space/${name}/store`);
  disk.lock(`/space/.${running}.lock`);
  await commands.drill();
  expect(disk.list("/space")).toEqual([`.${running}.lock`, running, "strongroom-drill-notes"]);
});

test("temporary copies: an export downloads again what it cannot decrypt", async () => {
  const { disk, objects, commands } = await started();
  const work = "/space/out.restoring";
  objects.fault = () => (disk.status(`${work}/group-0/store/MANIFEST`) === null ? null : "down");
  await expect(commands.export()).rejects.toThrow("RESTORE_SUSPENDED");
  objects.fault = () => null;
  const [download] = disk.list(`${work}/downloaded`);
  disk.rot(`${work}/downloaded/${download}`, 0);
  expect((await commands.export()).keys).toBe(1);
});
