/**
 * Routine work with copies of the database and of its backup, none of which may disturb the
 * cluster. See recovery.md, restore.md and backup.md in docs/operations.
 * @module
 */
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { adminOf, type Cluster, etcdDirOf, type Node } from "../cluster.ts";
import type { Operator } from "../operator.ts";
import { preferStored, requireLatestSettings } from "../settings.ts";
import { currentTimelines } from "./backup.ts";
import { removeAddedGroups } from "./groups.ts";
import { restartInTurn } from "./machines.ts";

const newDestination = ({ site }: Cluster): string => mkdtempSync(site.path("backup-"));

/** A machine with the cluster's settings, which neither the application nor the checks know. */
export function addOutsider(cluster: Cluster, own: Pick<Node, "settings" | "isSingleNode">): Node {
  const node = Object.assign(cluster.add(0), own);
  cluster.nodes = cluster.nodes.filter((one) => one !== node);
  return node;
}

/** Deletes all keys of the copy, and discards it once that has reached its backup. */
async function useAndDiscard(cluster: Cluster, copy: Node): Promise<void> {
  await cluster.start([copy]);
  await requireLatestSettings(cluster, copy);
  await cluster.send(copy, "FLUSHALL");
  await cluster.site.eventually(`${copy.name} writes a backup`, async () =>
    assert.equal((await adminOf(copy).status()).node.backup?.state, "current"),
  );
  await cluster.stop(copy);
  await cluster.destroy([copy]);
}

async function recoverCopy(operator: Operator, at: Node, lost: readonly Node[]): Promise<void> {
  const { cluster } = operator;
  if (cluster.hasOwnEtcd) {
    const flags = `--yes --ignore-backup --setup-only --data-dir ${at.dataDir}`;
    const line = `cluster recover --lost ${lost.map(({ host }) => host)} ${flags}`;
    await operator.change(line, { at, offline: true, lastsMs: 6000 });
    return;
  }
  cluster.launch(at);
  await cluster.untilState(at, "waiting");
  await operator.change("cluster recover --nodes 1 --ignore-backup", { at });
}

async function moveTo(cluster: Cluster, destination: string): Promise<void> {
  const former = cluster.backup;
  await currentTimelines(cluster);
  cluster.backup = destination;
  await restartInTurn(cluster);
  await currentTimelines(cluster);
  // Only a restart clears the alarm about the new timeline.
  await restartInTurn(cluster);
  rmSync(former, { recursive: true });
}

export async function moveBackup({ cluster }: Operator): Promise<void> {
  await moveTo(cluster, newDestination(cluster));
}

/** Recovers a copy of a machine with its own destination, to which the cluster then moves. */
export async function runRecoveryDrill(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  await removeAddedGroups(operator);
  const original = await operator.pick();
  const backup = newDestination(cluster);
  const root = cluster.hasOwnEtcd ? {} : { "etcd-root": `/drill-${backup.slice(-6)}` };
  const copy = addOutsider(cluster, { settings: { backup, ...root } });
  const { running } = cluster;
  for (const node of [original, ...running]) await cluster.stop(node);
  for (const pathOf of [(node: Node) => node.dataDir, etcdDirOf])
    if (existsSync(pathOf(original))) cpSync(pathOf(original), pathOf(copy), { recursive: true });
  if (choices.once(2)) cpSync(cluster.backup, backup, { recursive: true });
  // All machines share one network, in which `--lost` would find the running ones.
  if (!cluster.hasOwnEtcd) await cluster.start(running);
  await recoverCopy(
    operator,
    copy,
    cluster.nodes.filter((node) => node !== original),
  );
  await useAndDiscard(cluster, copy);
  await cluster.start(running);
  await moveTo(cluster, backup);
}

/** A restored single node runs beside the cluster, and writes to the same destination. */
export async function runStagingClone(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await removeAddedGroups(operator);
  const timelines = await currentTimelines(cluster);
  const at = addOutsider(cluster, { isSingleNode: true, settings: preferStored });
  const expected = { at, offline: true, alreadyDone: /RESTORE_TARGET_NOT_EMPTY/ };
  await operator.change(
    `backup restore --timeline ${timelines} --data-dir ${at.dataDir}`,
    expected,
  );
  await useAndDiscard(cluster, at);
  await restartInTurn(cluster);
  assert.deepEqual(await currentTimelines(cluster), timelines);
}
