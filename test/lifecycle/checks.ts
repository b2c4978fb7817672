/**
 * What must hold after every step of a walk.
 * @module
 */

import assert from "node:assert/strict";
import { storeFilesWith } from "../support/inner-files.ts";
import { Process } from "../support/process.ts";
import { adminOf, type Cluster, type Node } from "./cluster.ts";
import type { Operator } from "./operator.ts";
import { requireLatestSettings } from "./settings.ts";
import { marker } from "./site.ts";

/** Searches the nodes' directories and logs, etcd's files and the backup. */
export async function filesWithPlaintext({ site, kekFiles }: Cluster): Promise<string[]> {
  const ofOperator = ["--exclude-dir=etc", "--exclude=operator.txt"];
  const words = ["-rlsF", ...ofOperator, "-e", marker, "-e", "PRIVATE KEY", "."];
  const found = new Process(["grep", ...words], {
    folder: site.directory,
    environment: { LC_ALL: "C" },
  });
  const below = storeFilesWith(marker, site.directory, kekFiles);
  return [...(await found.ended).output.split("\n").filter(Boolean), ...below];
}

async function healthAt(node: Node) {
  const { alarms, groups } = await adminOf(node).getHealth();
  const lines = alarms.map(
    (one) => `${one.isCritical ? "CRITICAL " : ""}${one.what}: ${one.todo} [${one.risk}]`,
  );
  return { alarms: lines.join("\n"), members: groups.flatMap(({ members }) => members) };
}

/** Waits until `health` reports a problem that the walk has caused. */
export function requireAlarm({ site }: Cluster, node: Node, alarm: RegExp): Promise<void> {
  return site.eventually(`health at ${node.name} reports ${alarm}`, async () =>
    assert.match((await healthAt(node)).alarms, alarm),
  );
}

function requireHealthy({ site, nodes, mayHaveBackupGap }: Cluster, node: Node): Promise<void> {
  return site.eventually(`health at ${node.name} reports no alarm`, async () => {
    if (mayHaveBackupGap)
      for (const one of nodes) await adminOf(one).acknowledgeAlarm({ event: "backup-gap" });
    const { alarms, members } = await healthAt(node);
    assert(alarms === "", alarms);
    assert.deepEqual(
      members.map(({ nodeId, state }) => `${nodeId} ${state}`).sort(),
      nodes.map(({ id }) => `${id} serving`).sort(),
    );
  });
}

function requireClientMode(cluster: Cluster, node: Node): Promise<void> {
  return cluster.site.eventually(`${node.name} is in ${cluster.clientMode} mode`, async () => {
    const info = await cluster.session(node, (client) => client.call("INFO", "server"));
    assert.equal(/redis_mode:(\w+)/.exec(String(info))?.[1], cluster.clientMode);
  });
}

/** A supervisor would hide the exit of its node. Only a start without a majority may fail. */
function requireNoRestart({ site, nodes }: Cluster): void {
  const lines = nodes.flatMap(({ name }) => site.logOf(name).split("\n"));
  const exits = lines.filter((line) => /^(?!.*LOG_UNREACHABLE).*the node has ended/.test(line));
  assert(exits.length === 0, exits.join("\n"));
}

export async function checkCluster({ cluster, writer, choices }: Operator): Promise<void> {
  await writer.check();
  await writer.ballast.checkSample(choices);
  await requireHealthy(cluster, choices.of(cluster.nodes));
  await Promise.all(cluster.nodes.map((node) => requireLatestSettings(cluster, node)));
  await Promise.all(cluster.nodes.map((node) => requireClientMode(cluster, node)));
  requireNoRestart(cluster);
  const files = await filesWithPlaintext(cluster);
  assert(files.length === 0, `these files contain plaintext: ${files.join(", ")}`);
}
