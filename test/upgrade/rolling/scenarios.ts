/**
 * The databases that are upgraded, and the order of the steps.
 * @module
 */

import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { adminOf, type Node } from "../../lifecycle/cluster.ts";
import { rotate } from "../../lifecycle/procedures/keys.ts";
import { initCluster } from "../../lifecycle/procedures/own-etcd.ts";
import { Standby } from "../../lifecycle/standby.ts";
import { keepBackup, noteMoment, restore } from "./restores.ts";
import type { Run, Version } from "./run.ts";

/** Each version leads the other. With two groups, their leaders differ and exchange slots. */
async function mixVersions(run: Run): Promise<void> {
  const { cluster, operator } = run;
  for (const group of cluster.groups) await run.install("new", await operator.pick(group));
  for (const leaders of [
    ["old", "new"],
    ["new", "old"],
  ] as const)
    await run.step(`the ${leaders[0]} version leads group 0`, async () => {
      for (const group of cluster.groups) await run.lead(leaders[group], group);
      await rotate(operator, "storage");
      await rotate(operator, "log");
      // The random commands give the groups different functions.
      if (cluster.groups.length > 1)
        await operator.run("cluster move --from 1 --to 0 --count 1500 --force");
      const at = await cluster.leaderOf(0);
      await run.health(at);
      if (!run.isAtNewestLevel) await operator.requireRefusal("upgrade", at, /UPGRADE_REFUSED/);
    });
}

/** A node of this version loses its data, and gets a snapshot from a node of the other one. */
async function copyAcrossVersions(run: Run, version: Version): Promise<void> {
  const { cluster, operator } = run;
  const at = await cluster.leaderOf(0);
  const node = await operator.pick(0);
  const { id } = node;
  // Without the beginning of the log, the node cannot replay it instead.
  const { log } = (await adminOf(at).status()).keyring.active;
  await rotate(operator, "log");
  await operator.run(`keys retire ${log} --yes --group 0`, { notYet: /KEY_IN_USE/ });
  await run.restart(node, async () => {
    for (const path of [node.dataDir, node.stateDir]) rmSync(path, { recursive: true });
    node.program = run.programs[version];
  });
  await operator.run(`cluster remove ${id}`, { at });
}

/** A node that gets the new version too early must refuse to start until the old ones stop. */
async function upgradeTogether(run: Run): Promise<void> {
  const { cluster, operator, site, traffic } = run;
  if (cluster.isSingleNode) return run.installTogether();
  const node = await operator.pick(0);
  await traffic.duringRestart(node, async () => {
    await cluster.stop(node);
    node.program = run.programs.new;
    const refusal = /CLUSTER_VERSIONS_MIXED/;
    if (cluster.hasOwnEtcd) {
      // The supervisor does not exit, because it keeps its etcd member running.
      cluster.launch(node);
      await site.eventually("the refusal is logged", async () =>
        assert.match(site.logOf(node.name), refusal),
      );
      await cluster.kill([node]);
    } else
      await assert.rejects(operator.run(`serve --config ${node.config}`, { at: node }), refusal);
    await run.installTogether();
    await cluster.start([node]);
  });
}

/** The refusal must leave the data directory usable. */
async function refuseDowngrade(run: Run): Promise<void> {
  const { operator } = run;
  const node = await operator.pick();
  await run.restart(node, async () => {
    node.program = run.programs.old;
    const group = node.group === 0 ? "" : ` --group ${node.group}`;
    const serving = operator.run(`serve --config ${node.config}${group}`, { at: node });
    await assert.rejects(serving, /FEATURE_LEVEL_UNSUPPORTED/);
    node.program = run.programs.new;
  });
}

async function goBackAndForth(run: Run): Promise<void> {
  const { cluster, operator } = run;
  if (!cluster.isSingleNode)
    await run.step("an old node copies from new ones", () => copyAcrossVersions(run, "old"));
  await run.step("go back to the old version", async () => {
    await run.installInTurn("old");
    await operator.run("verify");
  });
  if (!cluster.isSingleNode)
    await run.step("a new node copies from old ones", () => copyAcrossVersions(run, "new"));
  await run.step("install the new version again", () => run.installInTurn("new"));
}

async function upgrade(run: Run, groups: readonly number[]): Promise<void> {
  const { cluster, operator, isRolling } = run;
  const nodes = cluster.isSingleNode
    ? [cluster.add(0)]
    : groups.flatMap((group) => cluster.addMissing(group));
  await run.step("create with the old version", () => run.create(nodes));
  if (isRolling && !cluster.isSingleNode) await mixVersions(run);
  await run.step("install the new version", async () => {
    await (isRolling ? run.installInTurn("new") : upgradeTogether(run));
    await rotate(operator, "storage");
  });
  // The old version's etcd refuses the files of the new one.
  const mayGoBack = isRolling && !cluster.hasOwnEtcd;
  if (mayGoBack) await goBackAndForth(run);
  const before = await noteMoment(run);
  await run.step("raise the feature level", () => run.raise());
  const after = await noteMoment(run);
  if (mayGoBack && after.level > before.level)
    await run.step("the old version no longer starts", () => refuseDowngrade(run));
  await keepBackup(run);
  for (const node of nodes) assert.deepEqual(run.structureAt(node), []);
  await restore(run, after, "new");
  await restore(run, before, "new");
  if (isRolling) await restore(run, before, "old");
  // The same check must fail below level 3.
  const [restored] = cluster.running;
  await cluster.stop(restored);
  assert.equal(run.structureAt(restored).length, before.level < 3 ? 4 : 0);
}

/** The cluster is formed at the old level, from the files that the old version has left. */
async function formCluster(run: Run): Promise<void> {
  const { cluster, operator, traffic } = run;
  cluster.isSingleNode = true;
  const node = cluster.add(0);
  await run.step("create with the old version", () => run.create([node]));
  await run.step("cluster init and cluster join", async () => {
    await traffic.stop();
    await cluster.stop(node);
    node.program = run.programs.new;
    cluster.isSingleNode = false;
    cluster.hasOwnEtcd = true;
    await initCluster(operator, node);
    traffic.start();
  });
  await run.step("raise the feature level", () => run.raise());
}

/** The standby and its primary each get the new version first, and the standby gets it too late. */
async function upgradeWithStandby(run: Run): Promise<void> {
  const { cluster, operator, programs, traffic } = run;
  cluster.isSingleNode = true;
  const primary = cluster.add(0);
  const standby = new Standby(cluster);
  standby.program = programs.old;
  run.standby = standby;
  await run.step("create with the old version", () => run.create([primary]));
  const user = ["guest", "on", ">guest-password", "~*", "+@read"];
  await cluster.send(primary, "ACL", "SETUSER", ...user);
  standby.program = programs.new;
  await run.step("a new standby follows the old version", () => rotate(operator, "storage"));
  standby.program = programs.old;
  await run.step("an old standby follows the new version", async () => {
    await run.install("new", primary);
    await cluster.send(primary, "ACL", "DELUSER", user[0]);
    await cluster.send(primary, "CONFIG", "SET", "maxmemory-policy", "volatile-ttl");
    await rotate(operator, "log");
  });
  await run.step("raise the feature level", async () => {
    const wasNewest = run.isAtNewestLevel;
    await run.raise();
    if (!wasNewest) await standby.requireProblem(/^CONTROL_FEATURE_UNKNOWN$/);
    standby.program = programs.new;
  });
  await traffic.stop();
  const stateAt = async (node: Node) => [
    await traffic.contentsAt(node),
    await cluster.send(node, "ACL", "LIST"),
    await cluster.send(node, "CONFIG", "GET", "maxmemory-policy"),
  ];
  const expected = await stateAt(primary);
  const promoted = await standby.promote(operator);
  await cluster.destroy([primary]);
  cluster.nodes.push(promoted);
  await cluster.start([promoted]);
  assert.deepEqual(await stateAt(promoted), expected);
  await run.checkBehavior();
  await operator.writer.ballast.check();
  console.log("  the promoted standby has the data, the users and the settings");
}

export const scenarios: Readonly<Record<string, (run: Run) => Promise<void>>> = {
  node(run) {
    run.cluster.isSingleNode = true;
    return upgrade(run, [0]);
  },
  cluster: (run) => upgrade(run, [0]),
  groups: (run) => upgrade(run, [0, 1]),
  machines: formCluster,
  standby: upgradeWithStandby,
  "own-etcd"(run) {
    run.cluster.hasOwnEtcd = true;
    return upgrade(run, [0]);
  },
};
