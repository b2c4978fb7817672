/**
 * The procedures of docs/operations/cluster.md, for a cluster made by `cluster init`. As with the
 * Debian package, each command runs with `--setup-only`, and the machine then starts with `serve`.
 * @module
 */
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { MemberFile } from "../../../src/replica/api/machine-api.ts";
import { requireAlarm } from "../checks.ts";
import { type Cluster, etcdDirOf, type Node } from "../cluster.ts";
import type { Operator } from "../operator.ts";

const remove = (path: string): void => rmSync(path, { recursive: true });
export const fileOf = (node: Node): MemberFile =>
  JSON.parse(readFileSync(join(etcdDirOf(node), "member.json"), "utf8")).file;

async function setUp(operator: Operator, at: Node, line: string): Promise<void> {
  // A busy machine can seem to be down.
  const expected = { at, offline: true, lastsMs: 6000, notYet: /is not responding; start/ };
  await operator.change(`cluster ${line} --setup-only --data-dir ${at.dataDir}`, expected);
  await operator.cluster.start([at]);
}

export async function joinMachine(operator: Operator, node: Node, old?: Node): Promise<void> {
  const token = (await operator.run("cluster token")).trim();
  const replace = old ? ` --replace ${operator.choices.of([old.id, old.host])}` : "";
  // This command refuses an outdated password, although it accepts the other outdated settings.
  node.passwordChanges = operator.cluster.passwords.length - 1;
  await setUp(operator, node, `join ${token}${replace}`);
}

/** Lets the stopped machines join, and as many new ones as are missing. */
export async function grow(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await requireAlarm(cluster, await operator.pick(), /it has 1 of 3 machines/);
  cluster.addMissing(0);
  for (const node of cluster.stopped) await joinMachine(operator, node);
}

/** Forms a cluster from a new machine, or from the data of a stopped single node. */
export async function initCluster(operator: Operator, at: Node): Promise<void> {
  await setUp(operator, at, "init");
  await grow(operator);
}

/** Kills a machine, unless one is down already, because three machines cannot lose two. */
export async function failOne(operator: Operator): Promise<Node> {
  const { cluster } = operator;
  const node = cluster.stopped[0] ?? (await operator.pick());
  const { voters, address } = fileOf(node);
  const advice = voters.includes(address) ? "--replace" : "cluster remove";
  await cluster.kill([node]);
  await requireAlarm(cluster, await operator.pick(), new RegExp(`${advice} ${node.host}:`));
  return node;
}

export async function replaceDeadMachine(operator: Operator): Promise<void> {
  const lost = await failOne(operator);
  await operator.cluster.destroy([lost]);
  await joinMachine(operator, operator.cluster.add(0), lost);
}

export async function replaceLiveMachine(operator: Operator): Promise<void> {
  const { cluster } = operator;
  // etcd adds no member while a voter is down.
  await cluster.start();
  const old = await operator.pick();
  cluster.site.expectExit(old.name);
  await joinMachine(operator, cluster.add(0), old);
  await cluster.site.eventually(`${old.name} stops`, () => assert(cluster.stopped.includes(old)));
  assert.match(cluster.site.logOf(old.name), /MACHINE_REMOVED/);
  await cluster.destroy([old]);
}

/** A machine that has lost etcd's files replaces itself, and keeps the data of its node. */
export async function replaceOwnMember(operator: Operator): Promise<void> {
  const node = await failOne(operator);
  remove(join(etcdDirOf(node), operator.choices.of([".", fileOf(node).folder])));
  await joinMachine(operator, node, node);
}

/** The machine keeps its member, and its node gets a new id. */
export async function emptyDataDirectory(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const node = await failOne(operator);
  const line = `cluster remove ${node.id}`;
  remove(node.dataDir);
  cluster.launch(node);
  await operator.mayCrash(node);
  await cluster.start([node]);
  await requireAlarm(cluster, await operator.pick(), new RegExp(line));
  await operator.change(line, { alreadyDone: /CLUSTER_NODE_UNKNOWN/ });
}

async function recoverOn(operator: Operator, survivor: Node, lost: readonly Node[]) {
  const { etcdId } = fileOf(survivor);
  operator.cluster.mayHaveBackupGap = true;
  await setUp(operator, survivor, `recover --lost ${lost.map(({ host }) => host)} --yes`);
  assert.notEqual(fileOf(survivor).etcdId, etcdId, "the old authority is still in use");
  await grow(operator);
}

/** The machines fail one after the other, so the survivor has every acknowledged write. */
export async function loseMajority(operator: Operator): Promise<void> {
  const { cluster, writer } = operator;
  await failOne(operator);
  await writer.check();
  // Of more than two running machines, only the leader's is sure to have them.
  const survivor = await (cluster.nodes.length > 3 ? cluster.leaderOf(0) : operator.pick());
  const lost = cluster.nodes.filter((node) => node !== survivor);
  await cluster.destroy(lost);
  await requireAlarm(cluster, survivor, /CRITICAL .*recover --lost/);
  cluster.site.expectExit(survivor.name);
  await recoverOn(operator, survivor, lost);
}

async function stopLeaderLast(cluster: Cluster) {
  const leader = await cluster.leaderOf(0);
  const others = cluster.nodes.filter((node) => node !== leader);
  for (const node of [...others, leader]) await cluster.stop(node);
  return { leader, others };
}

/** All machines lose etcd's files, and perhaps their member files too. */
export async function loseOwnEtcd(operator: Operator): Promise<void> {
  const { cluster, choices } = operator;
  const { leader: at, others } = await stopLeaderLast(cluster);
  for (const node of cluster.nodes) remove(join(etcdDirOf(node), fileOf(node).folder));
  if (choices.once(2)) return recoverOn(operator, at, others);
  remove(etcdDirOf(at));
  await cluster.destroy(others);
  const expected = { at, offline: true, alreadyDone: /DETACH_NOT_MEMBER/ };
  await operator.change(`cluster detach --data-dir ${at.dataDir}`, expected);
  await initCluster(operator, at);
}
