// Goal: an old timeline whose version of the KEK has been retired blocks no work on the real one,
// whereas a key service that is merely down is never taken for that.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { problemsOf } from "../../backup/read/restorable.ts";
import { listTimelines } from "../../backup/read/summary.ts";
import { verifyTimeline } from "../../backup/read/verify.ts";
import { deleteTimeline } from "../../backup/write/old-timelines.ts";
import { readableHeads } from "../../backup/write/writer-epochs.ts";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import { decodeKeyObject } from "../../formats/backup/key.ts";
import { Providers } from "../../key-management/testing/providers.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { BackupRig, shipped } from "./testing/rig.ts";

/** The real timeline and that of a test copy, whose keys the KEK refuses with this code. */
async function twoTimelines(code: ErrorCode) {
  const objects = new MemoryObjects();
  const providers = new Providers();
  const refused = new Set<string>();
  const rig = new BackupRig(objects, async (spec) => {
    const kek = await providers.open(spec);
    const unwrap: typeof kek.unwrap = (wrapped, binding) =>
      refused.has(wrapped.toHex())
        ? Promise.reject(new StrongroomError(code, "too old"))
        : kek.unwrap(wrapped, binding);
    return { ...kek, unwrap };
  });
  const written = async (disk: MemoryDisk) => {
    const node = await rig.open(disk);
    await shipped(node);
    const timeline = node.node.status().backup?.timeline ?? "";
    await node.node.close();
    return { group: 0, timeline };
  };
  const real = await written(new MemoryDisk());
  const old = await written(await rig.restore());
  for (const [name, bytes] of objects.objects)
    if (name.includes(`${old.timeline}/keys/`))
      refused.add(decodeKeyObject(bytes, name).wrap.bytes.toHex());
  const verified = (names: (typeof real)[], areNamed: boolean) =>
    rig.reading(async (all) => {
      const results = await Promise.all(names.map((name) => verifyTimeline(all.of(name), true)));
      return (await problemsOf(all.source, results, areNamed)).map((one) => one.code);
    });
  return { rig, real, old, verified };
}

test("retired version: the other timeline is listed and named, and blocks nothing", async () => {
  const { rig, real, old, verified } = await twoTimelines("KEK_DISABLED");
  const { timelines } = await rig.reading((all) => listTimelines(all, Date.now()));
  const closed = timelines.filter(({ problem }) => problem.includes("KEK_DISABLED"));
  expect([timelines.length, closed]).toMatchObject([2, [old]]);
  expect(await rig.reading(({ source }) => readableHeads(source, 0))).toHaveLength(1);
  const request = { timelines: [real.timeline] };
  await expect(rig.restore(request)).rejects.toThrow(`NEEDS_KEK] timeline ${old.timeline}`);
  await rig.restore({ ...request, foreignErasures: { apply: [], ignore: [old.timeline] } });
  expect(await verified([real, old], false)).toEqual([]);
  expect(rig.warnings.at(-1)).toContain(`timeline ${old.timeline} was not checked`);
  await expect(rig.reading((all) => deleteTimeline(all.of(old)))).rejects.toThrow(old.timeline);
});

test("retired version: a command fails for the timeline that it was asked about", async () => {
  const { rig, old, verified } = await twoTimelines("KEK_DISABLED");
  await expect(rig.restore({ timelines: [old.timeline] })).rejects.toThrow("KEK_DISABLED");
  for (const isNamed of [true, false])
    expect(await verified([old], isNamed)).toEqual(["KEK_DISABLED"]);
});

test("retired version: a key service that is down does not close a timeline", async () => {
  const { rig, real, old, verified } = await twoTimelines("KEK_UNAVAILABLE");
  await expect(rig.restore({ timelines: [real.timeline] })).rejects.toThrow(/^.KEK_UNAVAILABLE/);
  await expect(verified([real, old], false)).rejects.toThrow("KEK_UNAVAILABLE");
});
