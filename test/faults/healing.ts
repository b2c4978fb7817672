/**
 * Checks that the cluster heals without an operator once the faults have ended, and that it says
 * so: each group has one master, which executes writes, and `cluster doctor --deep` finds nothing.
 * With several etcds, it also checks that they fail independently.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { Reply } from "../support/resp.ts";
import { connectTo, type FaultCluster } from "./cluster.ts";
import type { Network } from "./network.ts";
import { type Etcd, groups, hasOwnEtcd, homeOf, nodes, toleratedFailures } from "./options.ts";

const answerMsMax = 5000;
/** Long enough for every lease and liveness record to expire. */
const leasesMs = 8000;
/** A busy machine needs a minute to start all processes. */
const healedMsMax = 180_000;

/** @returns null if the node does not answer. */
export async function ask(host: string, command: readonly string[]): Promise<Reply> {
  const client = await connectTo(host).catch(() => null);
  if (client === null) return null;
  const timer = setTimeout(() => client.close(), answerMsMax);
  const reply = await client.send(...command).catch(() => null);
  clearTimeout(timer);
  client.close();
  return reply;
}

/** @returns what the group lacks; null if it serves. */
async function lackOf(hosts: readonly string[]): Promise<string | null> {
  const roles = await Promise.all(hosts.map((host) => ask(host, ["ROLE"])));
  const masters = hosts.filter((_, n) => (roles[n] as Reply[] | null)?.[0] === "master");
  if (masters.length !== 1) return `the group of ${hosts[0]} has ${masters.length} masters`;
  for (const host of hosts) {
    const info = String(await ask(host, ["CLUSTER", "INFO"]));
    const isStandalone = info.includes("cluster support disabled");
    const text = isStandalone ? String(await ask(host, ["INFO", "replication"])) : info;
    const ofRole = host === masters[0] ? "role:master" : "master_link_status:up";
    const expected = isStandalone ? ofRole : "cluster_state:ok";
    if (!text.includes(expected)) return `${host} does not say ${expected}`;
  }
  // This write has no key, so every group executes it. The clients store no functions.
  const reply = await ask(masters[0], ["FUNCTION", "FLUSH"]);
  return reply === "OK" ? null : `${masters[0]} answers a write with ${reply}`;
}

async function problemsAt(cluster: FaultCluster, node: string, ...flags: string[]) {
  const { output } = await cluster.administer(node, ["cluster", "doctor", "--json", ...flags]);
  if (!output.includes('"problems"')) return ["`cluster doctor` fails: see operator.log"];
  return JSON.parse(output).problems as string[];
}

/** Every machine must report that all are up, and how many may fail. */
async function machineProblem(cluster: FaultCluster): Promise<string | undefined> {
  for (const node of nodes) {
    const { output } = await cluster.administer(node, ["cluster", "status", "--json"]);
    const status = output.replaceAll(/\s+/g, " ");
    const up = status.match(/"condition": ?"up"/g) ?? [];
    if (up.length !== nodes.length || JSON.parse(output).toleratedFailures !== toleratedFailures)
      return `${node} reports ${status}`;
  }
  return undefined;
}

async function firstProblem(cluster: FaultCluster): Promise<string | undefined> {
  const problems = await problemsAt(cluster, nodes[0], "--deep");
  // A node with a new disk has a new id, and nobody removes the old one.
  const problem = problems.find((text) => !text.includes("is not running"));
  return problem ?? (hasOwnEtcd ? machineProblem(cluster) : undefined);
}

async function executesWrites(hosts: readonly string[]): Promise<boolean> {
  const replies = await Promise.all(hosts.map((host) => ask(host, ["FUNCTION", "FLUSH"])));
  return replies.includes("OK");
}

/**
 * Checks that the loss of one etcd stops only its own groups, and that `cluster doctor` in another
 * group names it.
 * @returns what went wrong.
 */
export async function checkOutage(cluster: FaultCluster, network: Network, etcd: Etcd) {
  const others = groups.filter((_, group) => homeOf(group) !== etcd);
  const [url] = cluster.membersOf(etcd).urls;
  const firstLack = async (): Promise<string | null> => {
    for (const names of others)
      if (!(await executesWrites(names.map((name) => network.address(name)))))
        return `the group of ${names[0]} executes no writes`;
    const problems = await problemsAt(cluster, others[0][0]);
    const isNamed = problems.some((text) => text.includes("has no quorum") && text.includes(url));
    return isNamed ? null : `\`cluster doctor\` does not name it: ${problems.join("; ")}`;
  };
  const start = await cluster.switchOffEtcd(etcd);
  await delay(leasesMs);
  const endMs = performance.now() + healedMsMax;
  let lack = await firstLack();
  while (lack !== null && performance.now() < endMs) lack = await firstLack();
  start();
  return lack === null ? [] : [`while ${etcd.name} is down, ${lack}`];
}

/** @returns a text if the cluster does not heal. */
export async function checkHealing(
  cluster: FaultCluster,
  network: Network,
  note: (text: string) => void,
): Promise<string[]> {
  const beginMs = performance.now();
  const hosts = groups.map((names) => names.map((name) => network.address(name)));
  for (; ; await delay(500)) {
    const lacks = await Promise.all(hosts.map(lackOf));
    const lack = lacks.find((one) => one !== null) ?? (await firstProblem(cluster));
    const ms = Math.round(performance.now() - beginMs);
    if (lack === undefined) note(`the cluster has healed within ${ms} ms`);
    if (lack === undefined) return [];
    if (ms > healedMsMax) return [`the cluster does not heal: ${lack}`];
  }
}
