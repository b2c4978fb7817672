/**
 * Defines when nodes on this machine are ready, for `npm run cluster` and for the tests: each one
 * passes `/readyz`, and all agree on the leader and the slots of every group. Hazard: nodes learn
 * of other groups with a delay, and a cluster client that connects before then keeps an incomplete
 * slot map.
 * @module
 */
import { once } from "node:events";
import { get as getPlain } from "node:http";
import { get as getSecure } from "node:https";
import { text } from "node:stream/consumers";
import { stateFolderOf } from "../../src/node/state-directory.ts";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { pinnedTo } from "../../src/platform/net/trust.ts";
import { findNode } from "../../src/servers/admin/find.ts";
import { readRunFile } from "../../src/servers/admin/run-file.ts";

const disk = new NodeDisk();
const responseMsMax = 10_000;

export interface NodeDirectories {
  readonly dataDir: string;
  readonly stateDir: string;
}

async function requireReadyz({ dataDir, stateDir }: NodeDirectories): Promise<void> {
  const run = readRunFile(disk, stateFolderOf(stateDir, dataDir));
  if (run === null) throw new Error("its admin port is not open");
  // A killed node leaves its run file behind, and another node may have taken its port.
  process.kill(run.pid, 0);
  const url = `${run.url}/readyz`;
  const headers = { authorization: `Bearer ${findNode(disk, stateDir, dataDir).token}` };
  const options = { headers, agent: false, signal: AbortSignal.timeout(responseMsMax) };
  const request =
    run.certificate === undefined
      ? getPlain(url, options)
      : getSecure(url, { ...options, ...pinnedTo(run.certificate) });
  const [response] = await once(request, "response");
  const body = await text(response);
  if (response.statusCode !== 200) throw new Error(body.trim());
}

export async function groupsAt({ dataDir, stateDir }: NodeDirectories) {
  // Loading the client takes half as long as starting a node.
  const { connectAdmin } = await import("../../src/servers/admin/client.ts");
  return (await connectAdmin(findNode(disk, stateDir, dataDir)).getSlots()).groups;
}

async function slotMapOf(node: NodeDirectories): Promise<string> {
  const lines = (await groupsAt(node)).map(
    ({ group, slots, leader }) => `group ${group} has ${slots} at ${leader || "no leader"}`,
  );
  return lines.sort().join(", ");
}

/**
 * @param nodes - A single node, or running nodes of one cluster.
 * @returns the first reason why they are not ready, or null if they are.
 */
export async function whyNotReady(nodes: readonly NodeDirectories[]): Promise<string | null> {
  const slotMaps = new Set<string>();
  for (const node of nodes)
    try {
      await requireReadyz(node);
      if (nodes.length > 1) slotMaps.add(await slotMapOf(node));
    } catch (error) {
      return `the node in ${node.dataDir} is not ready: ${(error as Error).message}`;
    }
  return slotMaps.size > 1 ? `the nodes disagree: ${[...slotMaps].join("; or ")}` : null;
}
