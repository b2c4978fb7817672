/**
 * `npm run demo`: runs a temporary node or cluster with sample data, a backup and light traffic,
 * and opens its console.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { parseArgs } from "node:util";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { connectAdmin, findNode } from "../../src/servers/admin/client.ts";
import { sampleEveryMs } from "../../src/servers/admin/history.ts";
import { call, openShop } from "./clients.ts";
import { type DemoNode, env, type Servers, script, startServers } from "./servers.ts";
import { leaderAdvice, tour } from "./tour.ts";

const trafficEveryMs = 400;
const leaderEveryMs = 1000;
const usage = "usage: npm run demo -- [--cluster] [--port FIRST_PORT_TO_TRY] [--no-open]";

function optionsOrExit(): { port: number; opens: boolean; isCluster: boolean } {
  try {
    const flag = { type: "boolean", default: false } as const;
    const firstPort = { type: "string", default: "6390" } as const;
    const { values } = parseArgs({
      options: { port: firstPort, cluster: flag, "no-open": flag, help: flag },
    });
    if (values.help) {
      console.log(usage);
      process.exit(0);
    }
    const port = Number(values.port);
    if (!(Number.isInteger(port) && port > 0 && port < 65_000)) throw new Error("invalid port");
    return { port, opens: !values["no-open"], isCluster: values.cluster };
  } catch (error) {
    console.error(`strongroom: ${(error as Error).message}\n${usage}`);
    return process.exit(2);
  }
}

/** The visitor may kill a node, delete the queue or set a password, and the demo continues. */
async function repeat(everyMs: number, work: () => Promise<void>): Promise<never> {
  for (;;) {
    await work().catch(() => {});
    await delay(everyMs);
  }
}

/** Waits until the backup has everything written so far. @returns a time that it covers. */
async function backedUpMs({ stateDir, dataDir }: DemoNode): Promise<number> {
  const admin = connectAdmin(findNode(new NodeDisk(), stateDir, dataDir));
  for (const fromMs = Date.now(); ; await delay(trafficEveryMs)) {
    const [{ backup }] = (await admin.getHealth({})).groups;
    if (backup?.state === "current" && backup.newestMs > fromMs) return backup.newestMs;
    if (backup?.problem) throw new Error(`the backup has failed: ${backup.problem}`);
  }
}

async function present(servers: Servers, opens: boolean): Promise<void> {
  const { nodes } = servers;
  // The first node is the leader, which the visitor is going to kill.
  const node = nodes[nodes.length - 1];
  await servers.ready();
  console.log("Filling it with the data of an invented shop…");
  const sendTraffic = await openShop(node);
  await sendTraffic();
  void repeat(trafficEveryMs, sendTraffic);
  const pastMs = await backedUpMs(node);
  // The initial load would dwarf the traffic in the charts.
  for (const each of nodes) await call(each, "CONFIG", "RESETSTAT");
  await delay(sampleEveryMs);
  console.log("\nThe console:");
  const flags = ["--config", node.config, "--user", "default", ...(opens ? [] : ["--no-open"])];
  const words = [script("strongroom.sh"), "console", ...flags];
  await once(spawn("sh", words, { env, stdio: ["ignore", "inherit", "inherit"] }), "exit");
  console.log(tour(servers, node, pastMs));
  console.log("Press Ctrl-C to stop the demo and delete its files.\n");
  let shown = "";
  if (nodes.length > 1)
    await repeat(leaderEveryMs, async () => {
      const advice = (await leaderAdvice(servers, node)) ?? shown;
      if (advice !== shown && !isFinishing) console.log(advice);
      shown = advice;
    });
}

const options = optionsOrExit();
console.log(`Starting a temporary ${options.isCluster ? "cluster of three nodes" : "node"}…`);
const servers = await startServers(options.port, options.isCluster ? 3 : 1);
let isFinishing = false;

async function finish(status: number): Promise<never> {
  isFinishing = true;
  await servers.stop();
  console.log("The demo has ended, and its files have been deleted.");
  return process.exit(status);
}
for (const signal of ["SIGTERM", "SIGINT", "SIGHUP"] as const) process.on(signal, () => finish(0));

try {
  await present(servers, options.opens);
} catch (error) {
  if (!isFinishing) {
    console.error(`strongroom: ${(error as Error).message}`);
    await finish(1);
  }
}
