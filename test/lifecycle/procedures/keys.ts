/**
 * The procedures of rotate.md, keks.md and erasure.md in docs/operations.
 * @module
 */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { openKek } from "../../../src/crypto/kek/open.ts";
import type { KeyInfo, KeyringInfo } from "../../../src/replica/api/key-api.ts";
import { Thief } from "../../support/thief.ts";
import { adminOf, type Cluster, type Node } from "../cluster.ts";
import type { Operator } from "../operator.ts";
import { forOldTimelines } from "./backup.ts";
import { restartAll } from "./machines.ts";
import { failOne, fileOf, joinMachine } from "./own-etcd.ts";

const needsAll = /KEY_NODE_DOWN/;
const keyringAt = async (node: Node) => (await adminOf(node).status()).keyring;

/** Waits until the keyring of every running node in a group passes a test. */
async function requireKeyrings(
  cluster: Cluster,
  group: number,
  what: string,
  holds: (keyring: KeyringInfo) => boolean,
): Promise<void> {
  for (const node of cluster.runningIn(group))
    await cluster.site.eventually(`${what} at ${node.name}`, async () => {
      const keyring = await keyringAt(node);
      assert(holds(keyring), JSON.stringify(keyring.keys));
    });
}

type Purpose = "storage" | "log" | "peer";

/** Runs a command that must replace these keys in all groups. @returns its output. */
async function replaceKeys(operator: Operator, purposes: readonly Purpose[], line: string) {
  const { cluster } = operator;
  const before = new Map<number, KeyringInfo>();
  for (const group of cluster.groups)
    before.set(group, await keyringAt(await cluster.leaderOf(group)));
  const printed = await operator.change(line, {
    notYet: /LOCKOUT_REFUSED.*is not responding/,
    needsAll: /LOCKOUT_NEEDS_MACHINE/,
    ...(cluster.hasOwnEtcd && line.includes("lockout") && { lastsMs: 20_000 }),
  });
  for (const [group, old] of before)
    await requireKeyrings(cluster, group, `a new ${purposes} key is active`, ({ active }) =>
      purposes.every((purpose) => active[purpose] > old.active[purpose]),
    );
  return printed;
}

export async function rotate(operator: Operator, purpose: Purpose): Promise<void> {
  await replaceKeys(operator, [purpose], `keys rotate ${purpose}`);
}

/** A node misses writes and a rotation of each key, and returns with its old directory. */
export async function longAbsence(operator: Operator): Promise<void> {
  const { cluster, choices, writer } = operator;
  const absent = cluster.stopped.at(0) ?? (await operator.pick());
  if (cluster.stopped.length === 0) await cluster.kill([absent]);
  await cluster.leaderOf(absent.group);
  for (const purpose of ["storage", "log", "peer"] as const) {
    await writer.check();
    await rotate(operator, purpose);
  }
  // After a power failure, the node finds no leader.
  if (choices.once(2)) await cluster.kill(cluster.running);
  const returning = cluster.stopped;
  for (const node of returning) cluster.launch(node);
  await operator.mayCrash(absent);
  await cluster.start(returning);
}

/** A key that is neither active nor retired. If there is none, a rotation produces one. */
async function oldKey(operator: Operator, group: number, purpose: Purpose): Promise<number> {
  const { keys, active } = await keyringAt(await operator.cluster.leaderOf(group));
  const isOld = ({ state }: KeyInfo) => state === "decrypt-only" || state === "fenced";
  const old = keys.filter((key) => key.purpose === purpose && isOld(key));
  if (old.length > 0) return operator.choices.of(old).id;
  await operator.run(`keys rotate ${purpose} --group ${group}`);
  return active[purpose];
}

export async function rewrite(operator: Operator): Promise<void> {
  const group = operator.choices.of(operator.cluster.groups);
  const id = await oldKey(operator, group, "storage");
  await operator.change(`keys rewrite ${id} --wait --group ${group}`);
  await requireKeyrings(operator.cluster, group, `key ${id} has no records`, ({ keys }) =>
    keys.some((key) => key.id === id && key.records === 0),
  );
}

export async function retire(operator: Operator): Promise<void> {
  const group = operator.choices.of(operator.cluster.groups);
  for (const purpose of ["log", "storage"] as const) {
    const id = await oldKey(operator, group, purpose);
    if (purpose === "storage") await operator.run(`keys rewrite ${id} --wait --group ${group}`);
    // `--wait` waits for only one node's rewrite.
    const notYet = /KEY_IN_USE|CLEARING_INCOMPLETE/;
    await operator.change(`keys retire ${id} --yes --group ${group}`, { needsAll, notYet });
    await requireKeyrings(operator.cluster, group, `key ${id} is retired`, ({ keys }) =>
      keys.some((key) => key.id === id && key.state === "retired"),
    );
  }
}

async function idOf(spec: string): Promise<string> {
  const kek = await openKek(spec);
  kek.close();
  return kek.id;
}

/** Replaces the older of the two KEKs, and destroys it. */
export async function changeKek(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const [old] = cluster.keks;
  const id = await idOf(old);
  const fresh = cluster.createKek();
  cluster.keks.push(fresh);
  await cluster.reload();
  await forOldTimelines(operator, (timeline) => `backup rewrap ${timeline}`);
  const lines = operator.choices.once(2)
    ? [`--replace ${id} --by ${fresh} --yes`]
    : [`--add ${fresh}`, `--remove ${id} --yes`];
  for (const line of lines)
    await operator.change(`keys rewrap ${line}`, {
      needsAll,
      notYet: /(CLEARING|REMOVAL)_INCOMPLETE/,
    });
  cluster.keks.shift();
  await cluster.reload();
  rmSync(old.slice("file:".length));
  const ids = (await Promise.all(cluster.keks.map(idOf))).sort().join();
  for (const group of cluster.groups)
    await requireKeyrings(cluster, group, `exactly ${ids} wrap the keys`, ({ keys }) =>
      keys.every(({ kekIds }) => kekIds.length === 0 || kekIds.toSorted().join() === ids),
    );
}

/** After this, the machines must start with none of the KEKs with which they last started. */
export async function changeAllKeks(operator: Operator): Promise<void> {
  await changeKek(operator);
  await changeKek(operator);
  await restartAll(operator);
}

export async function lockOut(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const leaked = await idOf(cluster.keks[0]);
  const down = cluster.stopped;
  const file = cluster.hasOwnEtcd ? fileOf(cluster.running[0]) : null;
  const thief = file && (await Thief.of(file, cluster.keks[0]));
  await changeKek(operator);
  // The removal of a KEK needs every node, but the replacement of the data keys does not.
  for (const node of down) await cluster.stop(node);
  const line = `keys lockout --leaked ${leaked} --json`;
  const { tokens } = JSON.parse(await replaceKeys(operator, ["storage", "log", "peer"], line));
  if (file !== null) return thief?.requireShutOut(file.voters);
  for (const { group, token } of tokens)
    for (const node of cluster.nodes)
      if (node.group === group && (node.token !== undefined || down.includes(node)))
        node.token = token;
}

/** The procedure of stolen-machine.md. */
export async function stealMachine(operator: Operator): Promise<void> {
  const { cluster } = operator;
  const stolen = await failOne(operator);
  const leaked = await Promise.all(cluster.keks.map(idOf));
  const thief = await Thief.of(fileOf(stolen), cluster.keks[0]);
  await cluster.destroy([stolen]);
  const others = cluster.nodes
    .map(fileOf)
    .filter(({ voters, address }) => voters.includes(address))
    .map(({ address }) => address);
  await operator.change(`cluster remove ${stolen.id}`, { alreadyDone: /CLUSTER_NODE_UNKNOWN/ });
  await changeKek(operator);
  await changeKek(operator);
  await thief.enter(others);
  await replaceKeys(
    operator,
    ["storage", "log", "peer"],
    `keys lockout --leaked ${leaked.join(" ")}`,
  );
  await thief.requireShutOut(others);
  await joinMachine(operator, cluster.add(0));
}

export async function erase(operator: Operator): Promise<void> {
  const { cluster, writer } = operator;
  await writer.addTenant();
  // The first tenant stays for the whole walk.
  const [prefix] = writer.tenants.splice(1, 1);
  writer.erased.push(prefix);
  await forOldTimelines(operator, (timeline) => `backup delete ${timeline} --yes`);
  const line = `erase --prefix ${prefix} --now --yes --wait --json`;
  const { id, state } = JSON.parse(await operator.change(line, { needsAll }));
  assert.equal(state, "erased");
  await operator.run(`erase certificate ${id} --out ${cluster.site.path(`${id}.json`)}`);
}
