/**
 * Test helper: nodes with in-memory disks that write their backup to an in-memory object store.
 * @module
 */
import { expect, onTestFinished } from "vitest";
import { LocalKek } from "../../../crypto/kek/local.ts";
import type { NodeDeps } from "../../../node/open.ts";
import { openTestNode, type TestNode, timedFlushes } from "../../../node/testing/harness.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { systemRandom } from "../../../platform/crypto/random.ts";
import { systemClock } from "../../../platform/process/clock.ts";
import type { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import type { MemoryObjects } from "../../../platform/testing/memory-objects.ts";
import { until } from "../../../platform/testing/wait.ts";
import type { NodeOptions } from "../../../replica/api/api.ts";
import type { BackupStatus, GroupBackup } from "../../../replica/api/backup-api.ts";
import type { Replica } from "../../../replica/replica.ts";
import { type Examined, examine, timelinesIn } from "./examine.ts";

/** The KEK of the spec `test:NAME`. */
export function kekNamed(spec: string): LocalKek {
  const primitives = loadPrimitives();
  return new LocalKek(primitives.sha256(Buffer.from(spec)), primitives, systemRandom);
}

export const backupOptions = { keks: ["test:a"], backupIntervalMs: 10 } as const;

export const openKek = async (spec: string): Promise<LocalKek> => kekNamed(spec);
export const backupDeps = (destination: MemoryObjects): NodeDeps => ({ destination, openKek });

/** The end of the test closes the node. */
export async function openWithBackup(
  disk: MemoryDisk,
  destination: MemoryObjects,
  options: Partial<NodeOptions> = {},
  deps: NodeDeps = {},
): Promise<TestNode> {
  const all = { ...backupDeps(destination), ...deps };
  const opened = await openTestNode(disk, { ...timedFlushes, ...backupOptions, ...options }, all);
  onTestFinished(() => opened.node.close());
  return opened;
}

/** A clock that a test moves on at once, without the timers that would fire in between. */
export function movableClock() {
  let passedMs = 0;
  const clock = {
    nowMs: () => systemClock.nowMs() + passedMs,
    monotonicMs: () => systemClock.monotonicMs() + passedMs,
    sinceBootMs: () => systemClock.sinceBootMs() + passedMs,
  };
  const pass = (ms: number): void => {
    passedMs += ms;
  };
  return { clock, pass };
}

export const replicaOf = ({ node }: TestNode): Replica =>
  (node as unknown as { replica: Replica }).replica;
export const backupOf = (test: TestNode): GroupBackup => replicaOf(test).backup as GroupBackup;
export const statusOf = (test: TestNode): BackupStatus => backupOf(test).status();
export const eventsOf = ({ alarms }: TestNode): string[] => alarms.map((one) => one.split(":")[0]);

/** Resolves when a restore would have every write of this leader. */
export function caughtUp(test: TestNode): Promise<void> {
  return until(() => {
    const { state, shippedIndex } = statusOf(test);
    return state === "current" && shippedIndex === test.node.status().appliedIndex;
  });
}

/** Examines the only timeline. */
export function examineOnly(
  objects: ReadonlyMap<string, Buffer>,
  kek = "test:a",
): Promise<Examined> {
  const timelines = timelinesIn(objects);
  expect(timelines).toHaveLength(1);
  return examine(objects, timelines[0], kekNamed(kek));
}
