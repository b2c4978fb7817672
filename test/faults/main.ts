/**
 * `npm run test:faults`: runs a cluster with faults, in rounds. After each round the faults end,
 * and everything is checked. The exit status is 1 if a check has failed.
 * @module
 */

import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { MessageCheck } from "../../src/servers/redis/testing/message-check.ts";
import { Choices } from "../differential/random.ts";
import { Intruders } from "../intruders/intruders.ts";
import { storeFilesWith } from "../support/inner-files.ts";
import { Clients } from "./clients.ts";
import { FaultCluster, password } from "./cluster.ts";
import { Faults } from "./faults.ts";
import { checkHealing, checkOutage } from "./healing.ts";
import { checkLastingFault } from "./lasting.ts";
import { MachineCluster } from "./machines.ts";
import { checkMessages } from "./messages.ts";
import { MixedClients } from "./mixed.ts";
import { Network, program } from "./network.ts";
import {
  durationMs,
  etcds,
  groups,
  hasDecay,
  hasOwnEtcd,
  members,
  nodes,
  seed,
} from "./options.ts";
import { compareNodes } from "./states.ts";

const roundMsMax = 90_000;
const quietMs = 15_000;

// This process is the first one of its namespace, which ignores signals without a handler.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => process.exit(1));

const beginMs = performance.now();
const note = (text: string): void =>
  console.log(`${((performance.now() - beginMs) / 1000).toFixed(1).padStart(7)} ${text}`);
note(`seed ${seed}`);
const choices = new Choices(seed);
const marker = `plaintext-${randomInt(2 ** 40).toString(36)}`;
const directory = mkdtempSync(join(tmpdir(), "strongroom-faults-"));
const network = await Network.start(["clients", ...members, ...nodes], marker);
const cluster = new (hasOwnEtcd ? MachineCluster : FaultCluster)(directory, network);
const faults = new Faults(cluster, network, choices, note);
const hosts = nodes.map((name) => network.address(name));
const targets = nodes.map((name) => ({
  name,
  host: network.address(name),
  group: groups.findIndex((names) => names.includes(name)),
  dataDir: cluster.dataDir(name),
  stateDir: cluster.stateDir(name),
}));
const { authority } = cluster;
const tls = { ca: authority.read("ca.pem") };
const intruders = new Intruders({ authority, nodes: () => targets, password: () => password });

/** Groups with different users exchange no slots, so several groups revoke only beforehand. */
async function withRevocations<T>(work: () => Promise<T>): Promise<T> {
  if (groups.length === 1) return intruders.revokeDuring(work());
  await intruders.grantAndRevoke();
  return work();
}

async function compareGroups(withData = false): Promise<string[]> {
  const addresses = groups.map((names) => names.map((name) => network.address(name)));
  return (await Promise.all(addresses.map((group) => compareNodes(group, withData)))).flat();
}

/** Each round takes down the next etcd. @returns what went wrong. */
async function loseOneEtcd(number: number): Promise<string[]> {
  const etcd = etcds[number % etcds.length];
  const wrong = await checkOutage(cluster, network, etcd);
  if (wrong.length > 0) return wrong;
  note(`the loss of ${etcd.name} stopped no other group, and the doctor named it`);
  return checkHealing(cluster, network, note);
}

/** @returns what went wrong. */
async function offerCorruption(number: number): Promise<string[]> {
  const { decay } = faults;
  await withRevocations(() =>
    number % 2 === 0 ? decay.strikeBeforeSnapshot() : decay.interruptRepair(),
  );
  return decay.wrong.length > 0 ? decay.wrong : checkHealing(cluster, network, note);
}

/** In a long run, the faults first continue while nothing is written. @returns what went wrong. */
async function finishMessages(messages: MessageCheck): Promise<string[]> {
  const { counts } = messages;
  messages.writes = false;
  const progress = {
    get succeeded() {
      return counts.published;
    },
  };
  if (durationMs > roundMsMax) await faults.run(performance.now() + quietMs, progress);
  const wrong = await messages.stop();
  note(`messages: ${JSON.stringify(counts)}`);
  return counts.received === 0 ? [...wrong, "no message has arrived"] : wrong;
}

/** @returns what went wrong. */
async function round(number: number): Promise<string[]> {
  const clients = new Clients({ choices, marker, hosts, note });
  const mixed = new MixedClients(hosts, marker);
  // Between groups, messages have no common order.
  const messages = groups.length === 1 ? await checkMessages(targets, tls, marker) : null;
  const wrong: string[] = [];
  await withRevocations(async () => {
    if (hasOwnEtcd) wrong.push(...(await checkLastingFault(cluster, network, number, note)));
    await faults.run(Math.min(endMs, performance.now() + roundMsMax), clients.counts);
  });
  note("all faults have ended");
  const results = join(directory, `round-${number}`);
  mkdirSync(results);
  const history = join(results, "history");
  await clients.stop();
  note(`mixed pipelines: ${await mixed.stop()} were right`);
  wrong.push(...mixed.wrong);
  if (messages !== null) wrong.push(...(await finishMessages(messages)));
  await faults.decayEnded;
  wrong.push(...faults.decay.wrong, ...intruders.wrong);
  if (wrong.length === 0) wrong.push(...(await checkHealing(cluster, network, note)));
  if (wrong.length === 0 && hasDecay) wrong.push(...(await offerCorruption(number)));
  if (wrong.length === 0 && etcds.length > 1) wrong.push(...(await loseOneEtcd(number)));
  if (wrong.length === 0) wrong.push(...(await compareGroups()));
  if (wrong.length > 0) return wrong;
  writeFileSync(history, await clients.finalHistory());
  wrong.push(...(await compareGroups(true)));
  if (wrong.length === 0) note("all nodes have the same data");
  const check = spawnSync(program, ["check", history, results]);
  const { succeeded, refused, unknown } = clients.counts;
  note(`operations: ${succeeded} succeeded, ${refused} refused, ${unknown} without a reply`);
  for (const [error, count] of clients.errors) note(`${count} times: ${error}`);
  note(`longest time without a success: ${Math.round(clients.longestPauseMs)} ms`);
  note(`histories: ${check.stderr.toString().trim()}`);
  if (check.status !== 0) wrong.push("the histories were not checked");
  return [...wrong, ...check.stdout.toString().split("\n").filter(Boolean)];
}

/** Shows errors that the nodes logged, each with its number. @returns the crashes. */
function noteErrors(): string[] {
  const counts = new Map<string, number>();
  for (const name of nodes)
    for (const line of readFileSync(join(directory, `${name}.log`), "utf8").split("\n")) {
      if (!/^\{"level":[56]0|^\[[A-Z_]+\] |"etcd":"panic: /.test(line)) continue;
      const text = line.replace(/^.*"pid":\d+,/, "").slice(0, 300);
      counts.set(text, (counts.get(text) ?? 0) + 1);
    }
  for (const [text, count] of counts) note(`logged ${count} times: ${text}`);
  const crashes = [...counts.keys()].filter((text) => text.startsWith('"crash"'));
  return crashes.map((text) => `a node has crashed: ${text}`);
}

/** Searches the disks, the logs and the packets for the marker, and the files for private keys. */
async function findPlaintext(): Promise<string[]> {
  const found = spawnSync("grep", [
    "-rlaF",
    "--exclude=history",
    "--exclude-dir=certificates",
    "--exclude=*.html",
    ...["-e", marker, "-e", "PRIVATE KEY"],
    directory,
  ]);
  const files = found.stdout.toString().split("\n").filter(Boolean);
  files.push(...storeFilesWith(marker, directory, [`${directory}/kek`]));
  const traffic = await network.traffic();
  note(`packets between the machines: ${Math.round(traffic.carriedBytes / 2 ** 20)} MiB`);
  const wrong = files.map((file) => `${file} contains plaintext`);
  if (traffic.betweenOthers > 0) wrong.push(`${traffic.betweenOthers} packets contain plaintext`);
  // The connections of clients are not encrypted: the search must find the marker there.
  if (traffic.fromClients === 0) wrong.push("the search for plaintext does not work");
  return wrong;
}

await cluster.start();
let wrong = await compareGroups();
if (wrong.length === 0 && hasOwnEtcd) wrong = await checkHealing(cluster, network, note);
if (wrong.length === 0) await intruders.start();
if (wrong.length === 0) note("the cluster is ready");
const endMs = performance.now() + durationMs;
for (let n = 1; wrong.length === 0 && performance.now() < endMs; n++) wrong = await round(n);
await intruders.stop();
note(`intruders: ${intruders.summary}`);
wrong.push(...intruders.wrong, ...noteErrors(), ...(await findPlaintext()));
for (const text of new Set(wrong)) note(`WRONG: ${text}`);
if (wrong.length > 0) note(`seed ${seed}; logs and histories are in ${directory}`);
await cluster.stop();
if (wrong.length === 0) rmSync(directory, { recursive: true, force: true });
process.exit(wrong.length === 0 ? 0 : 1);
