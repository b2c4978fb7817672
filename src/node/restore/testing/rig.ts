/**
 * Nodes with a backup, and restores of it, on in-memory disks.
 * @module
 */

import type { Deviation } from "../../../backup/read/deviations.ts";
import type { Target } from "../../../backup/read/overview.ts";
import { type Cut, type PlanRequest, planRestore } from "../../../backup/read/plan.ts";
import type { OpenedRecord } from "../../../backup/read/timeline.ts";
import { Timelines } from "../../../backup/read/timeline.ts";
import { type OpenKek, openKeks } from "../../../crypto/kek/kek-set.ts";
import type { TimelineName } from "../../../formats/backup/names.ts";
import { recordName } from "../../../formats/backup/names.ts";
import { recordSaltBytes, sealRecord } from "../../../formats/backup/record.ts";
import { Providers } from "../../../key-management/testing/providers.ts";
import { loadPrimitives } from "../../../platform/crypto/primitives.ts";
import { systemRandom } from "../../../platform/crypto/random.ts";
import type { ObjectStore } from "../../../platform/objects/objects.ts";
import { systemScheduler } from "../../../platform/process/scheduler.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { until } from "../../../platform/testing/wait.ts";
import type { NodeOptions } from "../../../replica/api/api.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { NodeDeps } from "../../open.ts";
import { openTestNode, smallOptions, type TestNode, timedFlushes } from "../../testing/harness.ts";
import { type RestoreRequest, restore } from "../restore.ts";
import type { RestoreDeps } from "../system.ts";

export const replicaOf = ({ node }: TestNode): Replica =>
  (node as unknown as { replica: Replica }).replica;

/** Resolves once the backup has all entries that the node has applied. */
export async function shipped({ node }: TestNode): Promise<void> {
  const { appliedIndex } = node.status();
  await until(() => {
    const { state, shippedIndex = 0 } = node.status().backup ?? {};
    return state === "current" && shippedIndex >= appliedIndex;
  });
}

export const atIndex = (value: number): Target => ({ by: "index", value });
export const atTime = (value: number): Target => ({ by: "timeMs", value });

export class BackupRig {
  readonly objects: ObjectStore;
  /** The KEKs that nodes and restores get. */
  keks = ["test:a"];
  readonly warnings: string[] = [];
  accepted: Deviation[] = [];
  retryMs = 0;
  scheduler = systemScheduler;
  readonly stop = new AbortController();
  private readonly openKek: OpenKek;

  constructor(objects: ObjectStore, openKek: OpenKek = new Providers().open) {
    this.openKek = openKek;
    this.objects = objects;
  }

  get options(): Partial<NodeOptions> {
    return { keks: this.keks, backupIntervalMs: 5 };
  }

  get deps(): NodeDeps {
    return { openKek: this.openKek, destination: this.objects };
  }

  /** Opens a node that writes the backup. */
  open(disk: MemoryDisk, options: Partial<NodeOptions> = {}, deps: NodeDeps = {}) {
    return openTestNode(
      disk,
      { ...timedFlushes, ...this.options, ...options },
      { ...this.deps, ...deps },
    );
  }

  /** Opens a node without a backup. */
  openAlone(disk: MemoryDisk, deps: NodeDeps = {}): Promise<TestNode> {
    return openTestNode(disk, this.options, { openKek: this.openKek, ...deps });
  }

  async reading<T>(work: (timelines: Timelines, deps: RestoreDeps) => Promise<T>): Promise<T> {
    const kekSet = await openKeks(this.keks, this.openKek);
    const source = {
      objects: this.objects,
      keks: kekSet.keks,
      signal: this.stop.signal,
      primitives: loadPrimitives(),
      scheduler: this.scheduler,
      accepted: this.accepted,
      retryMs: this.retryMs,
      progress: () => {},
      warn: (text: string) => void this.warnings.push(text),
    };
    await using timelines = new Timelines(source);
    return await work(timelines, { source, kekSet });
  }

  /** Replaces a record with another authentic one, as a second writer with the same key could. */
  reseal(name: TimelineName, number: number, change = (record: OpenedRecord) => record) {
    return this.reading(async (timelines, { source }) => {
      const reader = timelines.of(name);
      const original = await reader.record(number);
      const [{ key }] = await reader.keysOf(original.header.writerEpoch);
      const { header, content } = change(original);
      const salted = { ...header, salt: systemRandom.public(recordSaltBytes) };
      const bytes = sealRecord(source.primitives, key as Buffer, salted, content);
      await this.objects.delete(recordName(name, number));
      await this.objects.create(recordName(name, number), bytes);
    });
  }

  planned<T>(request: Partial<PlanRequest>, work: (cuts: Cut[], deps: RestoreDeps) => Promise<T>) {
    const all = { target: { by: "newest" }, timelines: [], expected: [], partial: false } as const;
    return this.reading(async (timelines, deps) =>
      work(await planRestore(timelines, { ...all, ...request }), deps),
    );
  }

  /** Restores into `/data` of a disk. */
  async restore(
    request: Partial<PlanRequest & RestoreRequest> = {},
    disk = new MemoryDisk(),
  ): Promise<MemoryDisk> {
    await this.planned(request, (cuts, deps) =>
      restore({ ...smallOptions, cluster: false, ...request, cuts }, { ...deps, disk }),
    );
    return disk;
  }

  /** Restores, starts a node on the result, and runs `look`. */
  async restored<T>(request: Partial<PlanRequest>, look: (node: TestNode) => T | Promise<T>) {
    const node = await this.openAlone(await this.restore(request));
    try {
      return await look(node);
    } finally {
      await node.node.close();
    }
  }
}
