/**
 * The procedures that change the number of machines, and those that need five of them. The other
 * procedures run at whatever size these have left.
 * @module
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { requireAlarm } from "../checks.ts";
import { adminOf, type Cluster, type Node } from "../cluster.ts";
import type { Operator } from "../operator.ts";
import { failOne, fileOf, grow, joinMachine } from "./own-etcd.ts";

const alreadyDone = /CLUSTER_NODE_UNKNOWN/;

/** Waits until all running nodes agree on the size of the cluster, and on what it implies. */
async function requireSize({ site, running }: Cluster, voters: number, toleratedFailures: number) {
  for (const node of running)
    await site.eventually(`${node.name} counts ${voters} voters`, async () => {
      const [{ copies, machines }] = (await adminOf(node).getHealth()).etcds;
      assert.deepEqual(
        [fileOf(node).voters.length, machines?.toleratedFailures, copies],
        [voters, toleratedFailures, voters === 5 ? 3 : 2],
      );
    });
}

async function growTo(operator: Operator, size: number): Promise<void> {
  const { cluster } = operator;
  // etcd adds no member while a voter is down.
  if (cluster.nodes.length < size) await cluster.start();
  while (cluster.nodes.length < size) await joinMachine(operator, cluster.add(0));
}

/** Removes a stopped machine first, and otherwise a running one, through any node. */
async function removeExtraMachines(operator: Operator): Promise<void> {
  const { cluster } = operator;
  while (cluster.nodes.length > 3) {
    const learner = cluster.nodes.find((one) => fileOf(one).learners.includes(fileOf(one).address));
    const node = cluster.stopped[0] ?? learner ?? (await operator.pick());
    const isRunning = cluster.running.includes(node);
    if (isRunning) cluster.site.expectExit(node.name);
    const others = cluster.running.filter((one) => one !== node);
    const at = operator.condition === "leader" && isRunning ? node : operator.choices.of(others);
    // A machine that has just restarted does not count as working yet.
    await operator.change(`cluster remove ${node.id}`, {
      at,
      alreadyDone,
      notYet: /MACHINE_IS_VOTER/,
    });
    await cluster.site.eventually(`${node.name} stops`, () =>
      assert(cluster.stopped.includes(node)),
    );
    if (isRunning) assert.equal(fileOf(node).state, "removed");
    await cluster.destroy([node]);
  }
  await cluster.start();
  await requireSize(cluster, 3, 1);
}

export async function addReadReplica(operator: Operator): Promise<void> {
  const { cluster } = operator;
  await removeExtraMachines(operator);
  await growTo(operator, 4);
  await requireSize(cluster, 3, 1);
  await cluster.site.eventually("the fourth machine is a read replica", async () =>
    assert.match(await operator.run("cluster status"), /read replica/),
  );
}

export async function growToFive(operator: Operator): Promise<void> {
  const { cluster } = operator;
  if (cluster.nodes.length === 5) await removeExtraMachines(operator);
  await growTo(operator, 5);
  await requireSize(cluster, 5, 2);
  const token = (await operator.run("cluster token")).trim();
  const sixth = cluster.add(0);
  const line = `cluster join ${token} --setup-only --data-dir ${sixth.dataDir}`;
  await operator.requireRefusal(line, sixth, /JOIN_CLUSTER_FULL.*shard\s+groups/s, true);
  await cluster.destroy([sixth]);
}

export async function shrinkToThree(operator: Operator): Promise<void> {
  if (operator.cluster.nodes.length === 3) await growTo(operator, 5);
  await removeExtraMachines(operator);
  const at = await operator.pick();
  await operator.requireRefusal(`cluster remove ${at.id}`, at, /MACHINE_IS_VOTER/);
}

/** Destroys a machine, and then the leader's. The other three must keep serving. */
async function destroyTwo(operator: Operator): Promise<Node[]> {
  const { cluster, writer } = operator;
  await growTo(operator, 5);
  const first = await failOne(operator);
  await requireSize(cluster, 5, 1);
  const lost = [first, await cluster.leaderOf(0)];
  await cluster.destroy(lost);
  await writer.check();
  await requireSize(cluster, 5, 0);
  return lost;
}

export async function loseTwoMachines(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const [first, second] = await destroyTwo(operator);
  await requireAlarm(cluster, await operator.pick(), new RegExp(`cluster remove ${first.host}:`));
  await operator.change(`cluster remove ${first.id}`, { alreadyDone });
  await joinMachine(operator, cluster.add(0), second);
  await growTo(operator, 5);
  await requireSize(cluster, 5, 2);
}

/** One survivor has missed the last writes, and the other has been killed along with the rest. */
export async function loseThreeMachines(operator: Operator): Promise<void> {
  const { cluster, writer, choices } = operator;
  await growTo(operator, 5);
  const behind = await failOne(operator);
  const lost = [choices.of(cluster.running)];
  await cluster.destroy(lost);
  // All three remaining machines are needed for a majority, so each has these writes.
  await writer.check();
  const current = await operator.pick();
  lost.push(...cluster.running.filter((node) => node !== current));
  await cluster.kill(cluster.running);
  await cluster.destroy(lost);
  for (const node of [behind, current]) {
    cluster.launch(node);
    cluster.site.expectExit(node.name);
  }
  await cluster.site.eventually("the survivors wait for a majority", () =>
    Promise.all(
      cluster.nodes.map((node) => assert.rejects(async () => adminOf(node).status(), /majority/)),
    ),
  );
  cluster.mayHaveBackupGap = true;
  const line = `cluster recover --lost ${lost.map(({ host }) => host)} --yes --setup-only`;
  await Promise.all([
    operator.requireRefusal(`${line} --data-dir ${behind.dataDir}`, behind, /OTHER_SURVIVOR/, true),
    operator.run(`${line} --data-dir ${current.dataDir}`, { at: current, offline: true }),
  ]);
  await cluster.start([current]);
  rmSync(behind.dataDir, { recursive: true });
  await grow(operator);
}
