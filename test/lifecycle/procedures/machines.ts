/**
 * The procedures of cluster.md, etcd.md, recovery.md and upgrade.md in docs/operations that replace
 * or restart processes.
 * @module
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { readHeaderBlock } from "../../../src/formats/files/header.ts";
import { NodeDisk } from "../../../src/platform/disk/disk.ts";
import { isOpaque } from "../../../src/storage/store/testing/outer-layer.ts";
import { program } from "../../support/program.ts";
import { requireAlarm } from "../checks.ts";
import { adminOf, type Cluster } from "../cluster.ts";
import type { Operator } from "../operator.ts";

/** The path of the program of a release, such as "rc.5". */
export function oldRelease(release: string): string {
  const script = join(import.meta.dirname, "../../../scripts/old-release.sh");
  return String(
    execFileSync("sh", [script, release], { stdio: ["ignore", "pipe", "inherit"] }),
  ).trim();
}

export async function joinNode(operator: Operator, group: number): Promise<void> {
  const { cluster } = operator;
  const token = await operator.run(`cluster token --group ${group}`);
  const node = cluster.add(group);
  node.token = token.trim();
  cluster.launch(node);
  await operator.mayCrash(node);
  await cluster.start([node]);
}

export async function replaceNode(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  const groups = cluster.groups.filter((group) => cluster.runningIn(group).length > 1);
  const lost = await operator.pick(choices.of(groups));
  await cluster.destroy([lost]);
  await cluster.leaderOf(lost.group);
  await joinNode(operator, lost.group);
  await requireAlarm(cluster, await operator.pick(), new RegExp(`cluster remove ${lost.id}`));
  await operator.change(`cluster remove ${lost.id}`, { alreadyDone: /CLUSTER_NODE_UNKNOWN/ });
}

export async function replaceEtcdMember(operator: Operator): Promise<void> {
  const { etcd } = operator.cluster;
  await etcd.destroy([operator.choices.of(etcd.services)]);
  await operator.mayCrash(await operator.pick());
  await etcd.start();
}

/** Continues the log of each group in an empty etcd, with the nodes that are running. */
export async function recover(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  cluster.mayHaveBackupGap = true;
  for (const node of cluster.running) await cluster.untilState(node, "waiting");
  await requireAlarm(cluster, choices.of(cluster.running), /CRITICAL/);
  for (const group of choices.once(2) ? cluster.groups : cluster.groups.toReversed()) {
    const nodes = cluster.runningIn(group);
    // Walks skip the wait of a recovery, during which the other group would reach the new etcd.
    const expected = { at: choices.of(nodes), notYet: /RECOVERY_DIRECTORY_EMPTY/ };
    await operator.change(`cluster recover --nodes ${nodes.length}`, expected);
  }
  await cluster.start(cluster.running);
}

export async function loseEtcd(operator: Operator): Promise<void> {
  await operator.cluster.etcd.destroy();
  await operator.cluster.etcd.create();
  await recover(operator);
}

/** Restarts the running nodes of each group, the leader last. */
export async function restartInTurn(cluster: Cluster): Promise<void> {
  const restarts = cluster.groups.map(async (group) => {
    const leader = await cluster.leaderOf(group);
    for (const node of [...cluster.runningIn(group).filter((one) => one !== leader), leader]) {
      await cluster.stop(node);
      await cluster.start([node]);
    }
  });
  await Promise.all(restarts);
}

/** Stops or kills all running nodes, and only then starts them with this version's program. */
export async function restartTogether({ cluster, choices }: Operator): Promise<void> {
  const nodes = cluster.running;
  if (choices.once(2)) await Promise.all(nodes.map((node) => cluster.stop(node)));
  await cluster.kill(nodes);
  for (const node of nodes) node.program = program;
  await cluster.start(nodes);
}

/** The upgrade to a patch release, which also raises the level of a database from an old one. */
export async function upgrade(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await restartInTurn(cluster);
  await operator.change("upgrade", { needsAll: /UPGRADE_REFUSED/ });
  for (const node of cluster.running)
    await cluster.site.eventually(`${node.name} is at the newest level`, async () => {
      const { featureLevel, featureLevelMax } = (await adminOf(node).status()).node;
      assert.equal(featureLevel, featureLevelMax);
    });
  await untilRewritten(cluster);
}

/** The nodes accept the risk `visible-structure`, so this looks at their files. */
async function untilRewritten({ site, running }: Cluster): Promise<void> {
  for (const { name, dataDir } of running)
    await site.eventually(`${name} has only opaque segments`, async () => {
      const store = join(dataDir, "store");
      const disk = new NodeDisk();
      const segments = disk.list(store).filter((file) => file.endsWith(".segment"));
      const old = segments.filter((file) => !isOpaque(readHeaderBlock(disk, join(store, file))));
      assert.deepEqual(old, []);
    });
}

/** Stops the nodes cleanly or kills them, and restarts etcd as well. */
export async function restartAll(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  const nodes = cluster.running;
  if (choices.once(2)) await Promise.all(nodes.map((node) => cluster.stop(node)));
  await Promise.all([cluster.kill(nodes), cluster.etcd.kill()]);
  if (!cluster.hasOwnEtcd) await cluster.etcd.start();
  for (const node of nodes) cluster.launch(node);
  await operator.mayCrash(choices.of(nodes));
  await cluster.start(nodes);
}
