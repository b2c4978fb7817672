/**
 * The demo's node, or its cluster, which `npm run cluster` runs. Everything lives in one temporary
 * directory, which guard.sh deletes at the end.
 * @module
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { flagsOf, keyFile } from "../cluster/nodes.ts";
import { isFree } from "../cluster/ports.ts";

/** Long enough to look at the console while a killed node is missing. */
export const restartSeconds = 20;
const startMsMax = 240_000;
/** These come with any temporary setup. The console's checklist shows them as accepted. */
const acceptedRisks = [
  "kek-on-same-disk",
  "backup-on-data-disk",
  "state-on-data-disk",
  "single-kek",
  "swap",
  "no-password",
  "no-drill",
];

export const script = (name: string): string => join(import.meta.dirname, "..", name);

/** Hazard: the user's own settings could point the demo at a real backup, cluster or KEK. */
export const env = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !/^STRONGROOM_(?!NATIVE$)/.test(name)),
);

export interface DemoNode {
  readonly name: string;
  readonly port: number;
  readonly sqsPort: number;
  readonly dataDir: string;
  readonly stateDir: string;
  /** A configuration file with which commands find the node. */
  readonly config: string;
}

export interface Servers {
  readonly directory: string;
  readonly nodes: readonly DemoNode[];
  ready(): Promise<void>;
  /** Resolves once the files have been deleted. */
  stop(): Promise<unknown>;
}

/** The first of `count` consecutive free ports. */
async function freePortsFrom(first: number, count: number): Promise<number> {
  for (let port = first; port < first + count; port++)
    if (!(await isFree(port))) return freePortsFrom(port + 1, count);
  return first;
}

async function untilReady(log: string): Promise<void> {
  const read = (): string =>
    statSync(log, { throwIfNoEntry: false }) ? readFileSync(log, "utf8") : "";
  for (let leftMs = startMsMax; !read().includes(" is ready"); leftMs -= 100) {
    // A node that cannot start prints an error code at the beginning of a line.
    if (leftMs <= 0 || /^\[[A-Z_]+\]|^strongroom: port/m.test(read()))
      throw new Error(`the server did not start:\n${read()}`);
    await delay(100);
  }
}

/** The signal that stops the server, followed by its command line. */
function commandOf(directory: string, nodes: readonly DemoNode[]): string[] {
  const [{ port, sqsPort, config }] = nodes;
  const common = { port, "sqs-port": sqsPort, backup: join(directory, "backup") };
  if (nodes.length === 1) {
    const flags = { ...common, config, kek: `file:${keyFile(directory)}`, "admin-port": 0 };
    return ["KILL", "sh", script("strongroom.sh"), "serve", ...flagsOf(flags)];
  }
  const flags = { ...common, "data-dir": directory, "restart-after": restartSeconds };
  return ["TERM", "sh", script("run.sh"), script("cluster/main.ts"), ...flagsOf(flags)];
}

export async function startServers(portMin: number, count: 1 | 3): Promise<Servers> {
  const first = await freePortsFrom(portMin, 2 * count);
  const directory = mkdtempSync(join(tmpdir(), "strongroom-demo-"));
  const nodes = Array.from({ length: count }, (_, n): DemoNode => {
    const name = `node-${n + 1}`;
    const dataDir = join(directory, name);
    const stateDir = join(directory, "state", name);
    const config = `${dataDir}.json`;
    const settings = { "data-dir": dataDir, "state-dir": stateDir };
    writeFileSync(config, JSON.stringify(settings), { mode: 0o600 });
    return { name, port: first + n, sqsPort: first + count + n, dataDir, stateDir, config };
  });
  const guard = spawn("sh", [script("demo/guard.sh"), directory, ...commandOf(directory, nodes)], {
    env: { ...env, STRONGROOM_ACCEPT_RISK: acceptedRisks.join(",") },
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  const exit = once(guard, "exit");
  const stop = () => {
    guard.stdin.end();
    return exit;
  };
  return { directory, nodes, ready: () => untilReady(join(directory, "server.log")), stop };
}
