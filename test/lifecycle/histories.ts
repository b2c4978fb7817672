/**
 * The ways in which a cluster can have come about. Each history ends with three encrypted nodes
 * that run the current program, have a backup and outdated files, and serve the writer.
 * @module
 */
import assert from "node:assert/strict";
import { createAged } from "../../src/node/testing/aged.ts";
import { program } from "../support/program.ts";
import { filesWithPlaintext, requireAlarm } from "./checks.ts";
import type { Operator } from "./operator.ts";
import { restore } from "./procedures/backup.ts";
import type { Procedure } from "./procedures/index.ts";
import { rotate } from "./procedures/keys.ts";
import {
  oldRelease,
  recover,
  replaceNode,
  restartInTurn,
  restartTogether,
} from "./procedures/machines.ts";
import { initCluster } from "./procedures/own-etcd.ts";
import { changeSettings, permissions } from "./settings.ts";

async function found(operator: Operator, nodes = operator.cluster.addMissing(0)): Promise<void> {
  const { cluster, writer } = operator;
  if (!cluster.hasOwnEtcd) await cluster.etcd.create();
  else if (!cluster.isSingleNode) await initCluster(operator, nodes[0]);
  await cluster.start(nodes);
  const rules = ["on", `>${cluster.passwords[0]}`, ...permissions];
  await cluster.send(await operator.pick(), "ACL", "SETUSER", "app", ...rules);
  if (nodes[0].program === program) await changeSettings(operator);
  await writer.addTenant();
  await writer.addTenant();
  await writer.ballast.load();
  await writer.check();
  writer.start();
}

/** docs/operations/plaintext-to-sealed.md. */
async function migrated(operator: Operator): Promise<void> {
  const { cluster } = operator;
  cluster.encryption = "off";
  await found(operator);
  await requireAlarm(cluster, await operator.pick(), /CRITICAL .*unencrypted/);
  cluster.encryption = "migrate";
  await restartInTurn(cluster);
  // The search for plaintext would prove nothing if it found none now.
  for (const place of [/etcd-1\//, /node-1\//])
    assert.match((await filesWithPlaintext(cluster)).join(), place);
  await operator.change("encryption bootstrap");
  await operator.change("encryption enable-storage");
  for (const at of cluster.nodes) await operator.change("keys rewrite 0 --wait", { at });
  await operator.change("encryption enable-log");
  cluster.encryption = "on";
  await restartInTurn(cluster);
  // This is the only time at which a node can join through the etcd that had the plaintext.
  await replaceNode(operator);
  await requireAlarm(cluster, await operator.pick(), /plaintext-in-etcd/);
  for (const node of cluster.nodes) await cluster.stop(node);
  await cluster.etcd.destroy();
  await cluster.etcd.create();
  for (const node of cluster.nodes) cluster.launch(node);
  await recover(operator);
}

/** docs/operations/cluster.md. The node has already run for years. */
async function converted(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  cluster.isSingleNode = true;
  const at = cluster.add(0);
  const { dataDir, stateDir } = at;
  const sizes = { cacheBytes: 16 << 20, valueBytesMax: 1 << 20, compress: false, worker: false };
  await createAged(
    { dataDir, stateDir, keks: cluster.keks, encryption: "on", ...sizes },
    {},
    2 ** 32,
  );
  await found(operator, [at]);
  await rotate(operator, "log");
  await (choices.once(2) ? cluster.stop(at) : cluster.kill([at]));
  cluster.isSingleNode = false;
  if (cluster.hasOwnEtcd) return initCluster(operator, at);
  await operator.change(`cluster attach --data-dir ${at.dataDir}`, { at, offline: true });
  cluster.launch(at);
  await recover(operator);
  await cluster.start(cluster.addMissing(0));
}

function convertedByInit(operator: Operator): Promise<void> {
  operator.cluster.hasOwnEtcd = true;
  return converted(operator);
}

async function restored(operator: Operator): Promise<void> {
  await found(operator);
  await rotate(operator, "storage");
  await restore(operator);
}

/** The feature level stays that of the release until the walk chooses `upgrade`. */
async function createdByRelease(operator: Operator, release: "rc.1" | "rc.2"): Promise<void> {
  operator.cluster.hasOwnEtcd = release === "rc.2";
  operator.cluster.clientMode = "cluster";
  const nodes = operator.cluster.addMissing(0);
  const old = oldRelease(release);
  for (const node of nodes) node.program = old;
  await found(operator, nodes);
  await rotate(operator, "storage");
  await restartTogether(operator);
  await changeSettings(operator);
}

export const histories: Readonly<Record<string, Procedure>> = {
  encrypted: found,
  migrated,
  converted,
  restored,
  "rc.1": (operator) => createdByRelease(operator, "rc.1"),
  "rc.2": (operator) => createdByRelease(operator, "rc.2"),
  "own-etcd": convertedByInit,
};
