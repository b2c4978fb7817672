/**
 * A key service with a rate limit, and a destination with many keys for it to unwrap.
 * @module
 */
import { vi } from "vitest";
import { StrongroomError } from "../../../base/errors.ts";
import { TestKek } from "../../../control/testing/world.ts";
import { type BackupRig, shipped } from "./rig.ts";

/** Lets restored copies write to the destination, whose only timeline they start from. */
export async function addTimelines(rig: BackupRig, count: number): Promise<void> {
  const disks = [];
  while (disks.length < count) disks.push(await rig.restore());
  for (const disk of disks) {
    const copy = await rig.open(disk);
    await shipped(copy);
    await copy.node.close();
  }
}

/** The limit ends when the result is disposed. */
export function limitUnwraps(perSecond: number): Disposable {
  const { unwrap } = TestKek.prototype;
  let times: number[] = [];
  const spy = vi.spyOn(TestKek.prototype, "unwrap");
  return spy.mockImplementation(async function (this: TestKek, ...all) {
    times = times.filter((ms) => ms > Date.now() - 1000);
    if (times.length >= perSecond) throw new StrongroomError("KEK_UNAVAILABLE");
    times.push(Date.now());
    return unwrap.apply(this, all);
  });
}
