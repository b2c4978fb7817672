/**
 * Restores timelines as an operator does, and compares the results with the states that their own
 * databases had.
 * @module
 */

import { overviewOf } from "../../../src/backup/read/overview.ts";
import { type Cut, planRestore } from "../../../src/backup/read/plan.ts";
import { Timelines } from "../../../src/backup/read/timeline.ts";
import { isStrongroomError } from "../../../src/base/errors.ts";
import { openKeks } from "../../../src/crypto/kek/kek-set.ts";
import { type NodeDeps, openNode, type StrongroomNode } from "../../../src/node/open.ts";
import { restore } from "../../../src/node/restore/restore.ts";
import { smallOptions } from "../../../src/node/testing/harness.ts";
import { loadPrimitives } from "../../../src/platform/crypto/primitives.ts";
import { MemoryDisk } from "../../../src/platform/testing/memory-disk.ts";
import type { Replica } from "../../../src/replica/replica.ts";
import type { Cluster } from "../cluster.ts";
import { pointOf } from "../lineage.ts";
import { builds, kekOf, newestLevel } from "../machine.ts";
import { Actor } from "../world.ts";
import { type Database, type Recorded, stateOf } from "./database.ts";
import type { Destination } from "./destination.ts";

export const retryDeadlineMs = 600_000;

export const replicaOf = (node: StrongroomNode): Replica =>
  (node as unknown as { replica: Replica }).replica;

/** The resources of a process on a machine outside the cluster. */
export function depsOf(cluster: Cluster, actor: Actor, disk: MemoryDisk) {
  const own = { disk, host: actor.name, build: builds(newestLevel), openKek: kekOf(cluster) };
  return { ...cluster.world.portsOf(actor), ...own } satisfies NodeDeps;
}

interface Restored {
  readonly disk: MemoryDisk;
  readonly timeline: string;
  readonly wanted: Recorded;
}

interface Wish {
  readonly timeline: string;
  readonly isNewest: boolean;
  /** True: the directory of a member. */
  readonly cluster?: boolean;
}

/** The operator knows that the other timelines are not those of the wanted database. */
async function plan(timelines: Timelines, all: string[], timeline: string, index: number) {
  const target = { by: "index", value: index } as const;
  const request = { target, timelines: [timeline], expected: [], partial: false };
  return planRestore(timelines, request).catch((error): Promise<Cut[]> => {
    if (!isStrongroomError(error, "RESTORE_FOREIGN_ERASURE", "RESTORE_TIMELINE_NEEDS_KEK"))
      throw error;
    const ignore = all.filter((one) => one !== timeline);
    return planRestore(timelines, { ...request, foreignErasures: { apply: [], ignore } });
  });
}

async function restoreIn(cluster: Cluster, actor: Actor, wish: Wish): Promise<Restored | null> {
  const { timeline } = wish;
  const destination = cluster.destination as Destination;
  const deps = depsOf(cluster, actor, new MemoryDisk());
  const kekSet = await openKeks(cluster.keks, deps.openKek);
  const source = {
    objects: destination.clientOf(actor, null),
    keks: kekSet.keks,
    primitives: loadPrimitives(),
    scheduler: deps.scheduler,
    clock: deps.clock,
    retryMs: 15_000,
    // A timeline may end with a gap.
    accepted: ["older-state"] as const,
    signal: new AbortController().signal,
    progress: () => {},
    warn: () => {},
  };
  await using timelines = new Timelines(source);
  const overview = await overviewOf(timelines.of({ group: 0, timeline }));
  if (overview === null) return null;
  const { lastIndex, logDigest } = overview.head.content;
  const states = (destination.owners.get(timeline) as Database)
    .statesUpTo(pointOf(lastIndex, logDigest))
    .filter(({ index }) =>
      overview.periods.some(({ from, to }) => from.index <= index && index <= to.index),
    );
  const wanted = wish.isNewest ? states.at(-1) : cluster.world.pick(states);
  if (wanted === undefined) return null;
  const cuts = await plan(timelines, await source.objects.folders("0/"), timeline, wanted.index);
  const request = { ...smallOptions, keks: cluster.keks, cuts, cluster: wish.cluster === true };
  await restore(request, { ...deps, source, kekSet });
  return { disk: deps.disk, timeline, wanted };
}

/** @returns null if the timeline has no state yet. @throws the errors of a restore. */
export async function restoreTimeline(cluster: Cluster, wish: Wish): Promise<Restored | null> {
  const actor = new Actor("restore");
  try {
    return await cluster.world.ask(actor, () => restoreIn(cluster, actor, wish), retryDeadlineMs);
  } finally {
    actor.kill();
  }
}

/**
 * Starts a node on a restored directory, and checks its data.
 * @throws Finding.
 */
export async function openRestored(
  cluster: Cluster,
  actor: Actor,
  { disk, timeline, wanted }: Restored,
  more: NodeDeps = {},
): Promise<StrongroomNode> {
  const { world, groups } = cluster;
  const database = cluster.destination?.owners.get(timeline) as Database;
  const options = { ...smallOptions, keks: cluster.keks, flushIntervalMs: 2000 };
  const open = () => openNode(options, { ...depsOf(cluster, actor, disk), ...more });
  const node = await world.ask(actor, open, retryDeadlineMs);
  // A confirmation may be lost with etcd, or arrive during the restore.
  const mustErase = !cluster.isFaulty && cluster.lossMs < 0 && !groups[0].mayFork;
  database.compare(timeline, wanted, stateOf(replicaOf(node)), mustErase);
  cluster.count("restore checked");
  return node;
}
