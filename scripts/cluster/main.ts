/**
 * `npm run cluster`: runs one or more etcds and several Strongroom nodes on this machine, in the
 * foreground. SIGTERM and Ctrl-C stop everything. A process that dies is restarted.
 * @module
 */

import { existsSync, mkdirSync } from "node:fs";
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../src/base/wait-until.ts";
import { lockFile } from "../../src/platform/disk/lock.ts";
import { keepAliveTime } from "../../src/platform/process/scheduler.ts";
import { EtcdMembers } from "./etcd.ts";
import { chooseLayout } from "./layout.ts";
import { nodeServices } from "./nodes.ts";
import { type ClusterOptions, clusterOptions, usage } from "./options.ts";
import { choosePorts, internalPorts, isFree } from "./ports.ts";
import { groupsAt, type NodeDirectories, whyNotReady } from "./ready.ts";
import { type Service, Services } from "./services.ts";

const retryMs = 200;
/** A node replies to CLUSTER FAILOVER only after up to three elections. */
const promotionMsMax = 90_000;
const reportMs = 30_000;

function optionsOrExit(): ClusterOptions {
  if (process.argv.some((word) => word === "--help" || word === "-h")) {
    console.log(usage);
    process.exit(0);
  }
  try {
    return clusterOptions(process.argv.slice(2));
  } catch (error) {
    console.error(`strongroom: ${(error as Error).message}`);
    console.error("(for details: npm run cluster -- --help)");
    return process.exit(2);
  }
}

/** The beginning of a node's reply; empty if there is none in time. */
function ask(port: number, command: string, timeoutMs = 1000): Promise<string> {
  return new Promise((done) => {
    const socket = connect(port, "127.0.0.1");
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on("error", () => {});
    socket.on("close", () => done(""));
    socket.once("data", (reply) => {
      done(reply.toString());
      socket.destroy();
    });
    socket.write(`${command}\r\n`);
  });
}

async function untilReady(nodes: readonly NodeDirectories[]): Promise<void> {
  let reason: string | null = null;
  const isReady = async (): Promise<boolean> => {
    reason = await whyNotReady(nodes.filter((node) => !supervisor.removed.has(node)));
    return stopping || reason === null;
  };
  while (!(await waitUntil(keepAliveTime, { pollMs: retryMs, deadlineMs: reportMs }, isReady)))
    console.error(`strongroom: still waiting, because ${reason}`);
}

/**
 * A killed process loses its command line immediately, but releases its ports only when its last
 * thread exits.
 */
async function becomesFree(port: number): Promise<boolean> {
  for (let left = 10_000; left > 0; left -= retryMs) {
    if (await isFree(port)) return true;
    await delay(retryMs);
  }
  return false;
}

/** Makes a node the leader of its group. Any of the founders may have become leader first. */
async function promote(node: Service & NodeDirectories): Promise<void> {
  const { name, port } = node;
  // ROLE would also call a leader with an overdue lease a follower, which would then resign.
  const groups = await groupsAt(node).catch(() => []);
  if (groups.some(({ leader }) => leader.endsWith(`:${port}`))) return;
  const reply = (await ask(port, "CLUSTER FAILOVER", promotionMsMax)).trim() || "no reply";
  if (reply !== "+OK" && !stopping)
    console.error(`strongroom: ${name} did not become the leader (${reply}); continuing`);
}

/** The founders of an added group wait until the first group is in cluster mode. */
async function enableClusterMode(port: number): Promise<void> {
  const command = "CONFIG SET cluster-enabled yes";
  const reply = (await ask(port, command, promotionMsMax)).trim() || "no reply";
  if (reply !== "+OK" && !stopping)
    console.error(`strongroom: new groups need \`${command}\` (${reply}); send it to port ${port}`);
}

const options = optionsOrExit();
const { dataDir } = options;
// The logs and lists of this script get the same modes as the files of the nodes.
process.umask(0o077);
mkdirSync(dataDir, { recursive: true, mode: 0o700 });
// Without this lock, a second launcher would kill the first one's processes as orphans.
if (lockFile(`${dataDir}/cluster.lock`, null) === null) {
  console.error(`strongroom: a cluster is already running in ${dataDir}, and was not affected`);
  console.error("(stop it first, or choose another --data-dir and --port)");
  process.exit(1);
}
const supervisor = new Services(dataDir);
let stopping = false;
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const)
  process.on(signal, () => {
    if (stopping) return;
    stopping = true;
    void supervisor.stop().then(() => process.exit(0));
  });
await supervisor.endOrphans();
const layout = chooseLayout(options);
const ports = await choosePorts(options, Math.max(...layout.homeOf));
const { nodes, sqs, sentinel } = ports;
const clientPorts = { "--port": nodes, "--sqs-port": sqs, "--sentinel-port": sentinel };
const taken = new Set(internalPorts(ports));
for (const [flag, wanted] of Object.entries(clientPorts))
  for (const port of wanted) {
    if (taken.has(port) || !(await becomesFree(port))) {
      console.error(`strongroom: port ${port} is in use; choose others with ${flag}`);
      process.exit(1);
    }
    taken.add(port);
  }
const etcds = [
  new EtcdMembers(dataDir, ports),
  ...ports.homes.map((own, n) => new EtcdMembers(dataDir, own, { name: `home-${n + 1}-etcd` })),
];
for (const service of etcds.flatMap((etcd) => etcd.services)) void supervisor.run(service);
await Promise.all(etcds.map((etcd) => etcd.ready()));
const etcdUrls = etcds.map(({ urls }) => urls);
const services = nodeServices(options, ports, layout, etcdUrls);
const isNew = services.every((service) => !existsSync(service.dataDir));
for (const service of services) void supervisor.run(service, options.restartAfterMs);
if (layout.firstGroups === 1 && options.groups > 1) {
  await untilReady(services.slice(0, options.nodes));
  if (!supervisor.removed.has(services[0])) await enableClusterMode(nodes[0]);
}
await untilReady(services);
await Promise.all(services.filter(({ leadsFirst }) => isNew && leadsFirst).map(promote));
await untilReady(services);
// A slot may have no leader for good, for example after a start with fewer groups.
if ((await ask(nodes[0], "CLUSTER INFO")).includes("cluster_state:fail"))
  console.error("strongroom: only some slots are served; `cluster doctor` shows the reason");
if (!stopping) {
  const several = options.groups > 1;
  const advice = several ? "Cluster clients can start from any node" : "Clients can use any node";
  console.log(`The cluster is ready. ${advice}:`);
  for (const port of ports.nodes) console.log(`  redis-cli${several ? " -c" : ""} -p ${port}`);
  for (const port of ports.sqs)
    console.log(`  aws sqs list-queues --endpoint-url http://localhost:${port}`);
  if (etcds.length > 1) {
    console.log(`The directory is the etcd at ${etcdUrls[0].join(",")}`);
    for (const [group, home] of layout.homeOf.slice(0, options.groups).entries())
      console.log(`  group ${group} has its log in the etcd at ${etcdUrls[home].join(",")}`);
  }
  const place = `--data-dir ${dataDir}/node-1 --state-dir ${dataDir}/state/node-1`;
  console.log(`To see and manage its nodes:\n  npm run strongroom -- cluster status ${place}`);
  console.log(`  npm run strongroom -- console ${place}`);
  console.log(`Logs, and the list of processes (cluster.json), are in ${dataDir}`);
}
