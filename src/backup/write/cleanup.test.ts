// Goal: credentials that may not delete still give a complete backup, and an erasure gets its
// certificate only after other credentials have deleted the old objects.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import {
  certified,
  eraseNow,
  shiftedClock,
  untilBlocked,
  untilState,
} from "../../key-management/testing/erasing.ts";
import { BackupRig, shipped } from "../../node/restore/testing/rig.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../platform/testing/memory-objects.ts";
import { until } from "../../platform/testing/wait.ts";
import { cleanUpTimeline } from "./cleanup.ts";
import { eventsOf, statusOf } from "./testing/rig.ts";

async function begin(backupAppendOnly: boolean) {
  const rig = new BackupRig(new MemoryObjects());
  const destination = new MemoryObjects((rig.objects as MemoryObjects).objects);
  const denied: string[] = [];
  destination.fault = (call, name) => (call === "delete" && denied.push(name) ? "kept" : null);
  const { clock, shift } = shiftedClock();
  const options = { backupAppendOnly, backupRequired: true };
  const node = await rig.open(new MemoryDisk(), options, { destination, clock });
  onTestFinished(() => node.node.close());
  await node.run("mset", "gone:1", "v", "kept", "v");
  await shipped(node);
  const name = { group: 0, timeline: statusOf(node).timeline };
  const cleanUp = () => rig.reading((timelines) => cleanUpTimeline(timelines.of(name)));
  return { rig, node, shift, denied, cleanUp };
}

test.each([true, false])(
  "cleanup: a certificate waits for it (append-only: %s)",
  { tags: "slow" },
  async (isSet) => {
    const { rig, node, shift, denied, cleanUp } = await begin(isSet);
    expect(await cleanUp()).toBe(0);
    const id = await eraseNow(node, "gone:");
    await untilState(node, id, "expiring");
    expect(await untilBlocked(node, id, shift)).toMatch(/backup cleanup|old keys/);
    if (isSet) expect([denied, statusOf(node).problem]).toEqual([[], ""]);
    else {
      shift.ms += 2000;
      await until(() => eventsOf(node).includes("backup-failed"));
      expect(statusOf(node).problem).toMatch(/DELETE_DENIED.*--backup-append-only/);
      // The failed pruning does not hold up the next erasure.
      await untilState(node, await eraseNow(node, "other:"), "expiring");
    }
    await node.run("set", "later", "v");
    await shipped(node);
    await untilState(node, id, "expiring");

    expect(await cleanUp()).toBeGreaterThan(0);
    shift.ms += 60_000;
    await certified(node, id);
    const restored = await rig.restored({}, ({ run }) => run("exists", "gone:1", "kept", "later"));
    expect(restored).toBe(":2\r\n");
  },
);
