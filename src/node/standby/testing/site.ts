/**
 * A second site on an in-memory disk, with its own KEKs and its own view of the destination.
 * @module
 */
import { expect } from "vitest";
import type { Deviation } from "../../../backup/read/deviations.ts";
import { noChoices } from "../../../backup/read/erasures.ts";
import { hashOf } from "../../../cluster/testing/nodes.ts";
import type { OpenKek } from "../../../crypto/kek/kek-set.ts";
import { readOnly } from "../../../platform/objects/objects.ts";
import { MemoryDisk } from "../../../platform/testing/memory-disk.ts";
import { MemoryObjects } from "../../../platform/testing/memory-objects.ts";
import { until } from "../../../platform/testing/wait.ts";
import type { Replica } from "../../../replica/replica.ts";
import type { RestoreDeps } from "../../restore/system.ts";
import { BackupRig, shipped } from "../../restore/testing/rig.ts";
import { smallOptions, type TestNode } from "../../testing/harness.ts";
import { Follower, type StandbyStatus } from "../follow.ts";
import { type PromoteRequest, promote } from "../promote.ts";

export class SecondSite {
  readonly objects: MemoryObjects;
  readonly rig: BackupRig;
  disk = new MemoryDisk();
  request: Partial<PromoteRequest> = {};
  deps: Partial<RestoreDeps> = {};
  /** Settles when the standby has ended. */
  ended = Promise.resolve();
  private follower: Follower | null = null;
  private stopping = new AbortController();

  constructor(objects: Map<string, Buffer>, openKek?: OpenKek) {
    this.objects = new MemoryObjects(objects);
    this.rig = new BackupRig(readOnly(this.objects), openKek);
  }

  get status(): Partial<StandbyStatus> {
    return this.follower?.status ?? {};
  }

  /** The number of the current copy, which counts the base backups that were needed. */
  get copy(): number {
    return JSON.parse(`${this.disk.readFile("/data/restoring")}`).copy;
  }

  /** The replica of the running standby. */
  get replica(): Replica {
    return Object(this.follower).standby.copy.replica;
  }

  start(): this {
    this.follower = null;
    this.stopping = new AbortController();
    this.ended = this.rig.reading((_, { source, kekSet }) => {
      const stoppable = { ...source, signal: this.stopping.signal };
      const deps = { ...this.deps, disk: this.disk, kekSet, source: stoppable };
      this.follower = new Follower({ ...smallOptions, ...this.request }, deps);
      return this.follower.run();
    });
    return this;
  }

  stop(): Promise<void> {
    this.stopping.abort();
    return this.ended;
  }

  until(holds: (status: Partial<StandbyStatus>) => boolean): Promise<void> {
    const explain = () =>
      [JSON.stringify(this.status), this.status.problem, ...this.rig.warnings].join("\n");
    return until(() => holds(this.status), explain);
  }

  untilProblem(code: string): Promise<void> {
    return this.until(({ problem }) => problem?.code === code);
  }

  /** Waits until the standby has everything that the node has applied. */
  async reach(primary: TestNode): Promise<void> {
    await shipped(primary);
    const { appliedIndex, backup } = primary.node.status();
    await this.until(
      ({ index = 0, timeline, problem }) =>
        index >= appliedIndex && timeline === backup?.timeline && problem === null,
    );
  }

  async promote(...accepted: Deviation[]) {
    await this.stop();
    this.rig.accepted = accepted;
    const request = { ...smallOptions, cluster: false, expected: [], foreignErasures: noChoices };
    return this.rig.reading((_, deps) =>
      promote({ ...request, ...this.request }, { ...deps, ...this.deps, disk: this.disk }),
    );
  }

  /** Starts a node on the promoted directory. */
  async serving<T>(look: (node: TestNode) => T | Promise<T>): Promise<T> {
    const node = await this.rig.openAlone(this.disk);
    try {
      return await look(node);
    } finally {
      await node.node.close();
    }
  }

  /** Stops the primary, promotes the standby, and compares their data. */
  async takeOverFrom(primary: TestNode): Promise<void> {
    const hash = hashOf(primary);
    await primary.node.close();
    await this.promote();
    expect(await this.serving(hashOf)).toBe(hash);
  }
}

export const counter = async (node: TestNode): Promise<number> =>
  Number((await node.run("incrby", "n", "0")).slice(1));

/** Increments the counter, with a record for each write. */
export async function count(node: TestNode, times = 1): Promise<void> {
  for (let left = times; left > 0; left--) {
    await node.run("incr", "n");
    await shipped(node);
  }
}

/** A primary whose counter is 1, and a running standby that has caught up with it. */
export async function twoSites(...more: Partial<Parameters<BackupRig["open"]>>) {
  const [disk = new MemoryDisk(), options, deps] = more;
  const objects = new MemoryObjects();
  const rig = new BackupRig(objects);
  const node = await rig.open(disk, { backupIntervalMs: 700, ...options }, deps);
  const site = new SecondSite(objects.objects).start();
  await count(node);
  await site.reach(node);
  return { objects, rig, disk, node, site };
}

/** Deletes the newest record. */
export function loseHead({ objects }: MemoryObjects): void {
  objects.delete([...objects.keys()].filter((name) => name.includes("/log/")).sort()[0]);
}
