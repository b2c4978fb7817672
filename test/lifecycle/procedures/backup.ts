/**
 * The procedures of backup.md and restore.md in docs/operations. Old timelines stay at the
 * destination until an erasure requires their deletion, so that other procedures meet them.
 * @module
 */
import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { adminOf, type Cluster } from "../cluster.ts";
import type { Operator } from "../operator.ts";
import { preferStored } from "../settings.ts";
import { recover } from "./machines.ts";
import { initCluster } from "./own-etcd.ts";

/** Waits until the backup has all writes so far. @returns the timelines of the groups. */
export function currentTimelines(cluster: Cluster): Promise<string[]> {
  const timelines = cluster.groups.map(async (group) => {
    const status = async () => (await adminOf(await cluster.leaderOf(group)).status()).node;
    const { appliedIndex } = await status();
    return cluster.site.eventually(`the backup has entry ${appliedIndex}`, async () => {
      const { backup } = await status();
      const isCurrent = backup?.state === "current" && backup.shippedIndex >= appliedIndex;
      assert(isCurrent, JSON.stringify(backup));
      return backup.timeline;
    });
  });
  return Promise.all(timelines);
}

const selecting = (timelines: string[]) => timelines.map((id) => `--timeline ${id}`).join(" ");

/** Runs a command for each timeline of a removed group, or from before a restore. */
export async function forOldTimelines(operator: Operator, lineFor: (timeline: string) => string) {
  const { cluster } = operator;
  const objects = globSync("*/*/*/*", { cwd: cluster.backup });
  const all = new Set(objects.map((path) => path.split("/")[1]));
  if (all.size === cluster.groups.length) return;
  const old = [...all.difference(new Set(await currentTimelines(cluster)))];
  await Promise.all(old.map((timeline) => operator.run(lineFor(timeline), { offline: true })));
}

/** Loses all machines, including those of etcd, and restores each group on new ones. */
export async function restore(operator: Operator): Promise<void> {
  const { cluster, writer } = operator;
  const { groups } = cluster;
  // The backup is asynchronous, so a later write could rightly be lost.
  await writer.stop();
  const timelines = await currentTimelines(cluster);
  await cluster.destroy(cluster.nodes);
  await cluster.etcd.destroy();
  const plan = cluster.site.path(`plan-${timelines[0]}.json`);
  const line = `backup restore ${selecting(timelines)}`;
  for (const at of groups.map((group) => cluster.add(group))) {
    at.settings = preferStored;
    const expected = { at, offline: true, alreadyDone: /RESTORE_TARGET_NOT_EMPTY/ };
    const ofGroup = cluster.hasOwnEtcd ? "" : ` --cluster --plan ${plan} --group ${at.group}`;
    await operator.change(`${line}${ofGroup} --data-dir ${at.dataDir}`, expected);
  }
  if (cluster.hasOwnEtcd) {
    writer.start();
    return initCluster(operator, cluster.nodes[0]);
  }
  await cluster.etcd.create();
  for (const node of cluster.nodes) cluster.launch(node);
  writer.start();
  await recover(operator);
  await cluster.start(groups.flatMap((group) => cluster.addMissing(group)));
}

export async function drill(operator: Operator): Promise<void> {
  const { cluster, writer } = operator;
  const timelines = selecting(await currentTimelines(cluster));
  // With --json, the command would show no progress, so a long drill would seem to hang.
  const line = `backup drill ${timelines} --work-dir ${cluster.site.directory}`;
  const keys = Number(/restored (\d+) keys/.exec(await operator.run(line, { offline: true }))?.[1]);
  assert(keys >= writer.keyCount, `the drill restored ${keys} of ${writer.keyCount} keys`);
}
