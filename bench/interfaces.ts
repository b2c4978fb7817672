/**
 * Measures the CPU time of what does not arrive as a Redis command: SQS, the library, the import,
 * the export, a restore and the command line. The time is that of all threads, in the node and in
 * the command that drives it. The checkouts take turns, and the median of the rounds counts.
 * @module
 */
import { execFile, execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { clients, fill } from "./load.ts";
import { RawClient } from "./raw-client.ts";
import {
  type ChildServer,
  closeAll,
  condaProgram,
  freePort,
  makeNodes,
  makeRedis,
  root,
  ticksPerSecond,
} from "./servers.ts";
import { cycle, SqsClient, type SqsTarget } from "./sqs-client.ts";
import { median } from "./statistics.ts";
import type { Size } from "./sweep-data.ts";
import { printHeader, printRow } from "./table.ts";
import { Threads } from "./threads.ts";

/** The size of the values of a database that is imported, exported or restored. */
const valueBytes = 300;
/** The messages of a round have this many bytes together, unless a client reaches `cyclesMax`. */
const messageBytes = 100e6;
const cyclesMax = 60;
const sqsWarmUps = 4;
const bodyBytesMax = 250_000;

interface InterfaceOptions {
  readonly beside: readonly string[];
  readonly sizes: readonly Size[];
  readonly rounds: number;
  readonly isChosen: (title: string) => boolean;
}

interface Node {
  readonly checkout: string;
  /** Has the node's `data`, `state`, `kek` and `backup`. */
  readonly folder: string;
  readonly server: ChildServer;
  /** Without the wrapper that looks for the bundle, which an installed program does not have. */
  readonly program: string;
  readonly sqsPort: number;
}

interface Context {
  readonly nodes: readonly Node[];
  readonly redis: ChildServer;
  /** Redis keeps its files in the subfolder of its name. */
  readonly folder: string;
  readonly size: Size;
  readonly rounds: number;
}

/** Returns microseconds. */
type Cost = () => Promise<number>;

/** The CPU time of this process's children that have ended. */
function childrenUs(): number {
  const stat = readFileSync("/proc/self/stat", "latin1");
  const [user, system] = stat.slice(stat.lastIndexOf(")")).split(" ").slice(14, 16);
  return ((Number(user) + Number(system)) * 1e6) / ticksPerSecond;
}

/** Runs a source file or a bundle with the settings of a checkout. @throws if it fails. */
async function runIn(checkout: string, stateFolder: string, args: readonly string[]) {
  const env = { ...process.env, STRONGROOM_STATE_DIR: join(stateFolder, "state") };
  const words = [join(checkout, "scripts/run.sh"), ...args];
  return (await promisify(execFile)("sh", words, { env, maxBuffer: 1 << 26 })).stdout;
}

const command = (node: Node, ...args: string[]): Promise<string> =>
  runIn(node.checkout, node.folder, [node.program, ...args]);

async function commandUs(node: Node, ...args: string[]): Promise<number> {
  const before = childrenUs();
  await command(node, ...args);
  return childrenUs() - before;
}

/** The time of a command, and of the node that it talks to. */
async function withNodeUs(node: Node, ...args: string[]): Promise<number> {
  let us = 0;
  const nodeUs = await new Threads(node.server.pid).cost(async () => {
    us = await commandUs(node, ...args);
  });
  return us + nodeUs;
}

/** @param reference - A comparable task of another program, and its description. */
async function compare(
  { nodes, rounds }: Context,
  label: string,
  costOf: (node: Node) => Promise<number>,
  reference?: readonly [name: string, cost: Cost],
): Promise<void> {
  const costs: Cost[] = nodes.map((node) => () => costOf(node));
  if (reference !== undefined) costs.push(reference[1]);
  const all = costs.map((cost) => ({ cost, times: [] as number[] }));
  for (let round = 0; round < rounds; round++)
    for (const { cost, times } of round % 2 === 0 ? all : all.toReversed())
      times.push(await cost());
  const medians = all.map(({ times }) => median(times));
  printRow(label, medians, reference === undefined ? "" : `  ${reference[0]}`);
}

async function send({ port }: ChildServer, ...words: string[]): Promise<void> {
  using client = await RawClient.connect(port);
  await client.run(words);
}

async function refill(server: ChildServer, { elements }: Size): Promise<void> {
  await send(server, "FLUSHALL");
  await fill(server.port, elements, valueBytes);
}

const savingUs = (redis: ChildServer): Promise<number> =>
  new Threads(redis.pid).cost(() => send(redis, "SAVE"));

/** Gives Redis the keys, in memory and in its RDB file. @returns the cost of loading that file. */
async function prepareRedis({ redis, size }: Context): Promise<readonly [string, Cost]> {
  await refill(redis, size);
  await send(redis, "SAVE");
  const reload = () => send(redis, "DEBUG", "RELOAD", "NOSAVE");
  return ["Redis loads an RDB file", () => new Threads(redis.pid).cost(reload)];
}

/** Leaves each backup with a base backup of the keys, and no log to replay. */
async function prepareBackups({ nodes, size }: Context): Promise<void> {
  for (const node of nodes) {
    await refill(node.server, size);
    const before = ["--before", new Date().toISOString()];
    await command(node, "backup", "prune", ...before, "--data-dir", join(node.folder, "data"));
  }
}

/** Runs a command that reads the backup, and writes to the path that follows its arguments. */
async function fromBackupUs(node: Node, ...args: string[]): Promise<number> {
  const [backup, kek, target] = ["backup", "kek", "target"].map((name) => join(node.folder, name));
  const us = await commandUs(node, ...args, target, "--backup", backup, "--kek", `file:${kek}`);
  rmSync(target, { recursive: true });
  return us;
}

async function measureSqs(context: Context): Promise<void> {
  const bytes = Math.min(context.size.bytes, bodyBytesMax);
  const body = randomBytes(bytes / 2).toString("hex");
  const cycles = Math.min(cyclesMax, messageBytes / bytes / clients);
  const work = async (target: SqsTarget): Promise<number> => {
    using client = new SqsClient(target);
    const { QueueUrl } = await client.call("CreateQueue", { QueueName: "bench" });
    let messages = 0;
    for (let n = 0; n < cycles; n++) messages += await cycle(client, QueueUrl, 1, body);
    return messages;
  };
  const keys = new Map<Node, SqsTarget["key"]>();
  const costOf = async (node: Node): Promise<number> => {
    const target = { port: node.sqsPort, key: keys.get(node) as SqsTarget["key"] };
    let counts: number[] = [];
    const us = await new Threads(node.server.pid).cost(async () => {
      counts = await Promise.all(Array.from({ length: clients }, () => work(target)));
    });
    return us / counts.reduce((sum, count) => sum + count);
  };
  for (const node of context.nodes) {
    const create = ["access-keys", "create", "default", "--json"];
    const created = await command(node, ...create, "--data-dir", join(node.folder, "data"));
    keys.set(node, JSON.parse(created));
    for (let n = 0; n < sqsWarmUps; n++) await costOf(node);
  }
  await compare(context, "SQS: send, receive and delete a message", costOf);
}

async function measureLibrary({ nodes, folder, size }: Context): Promise<void> {
  const columns: Record<string, number>[] = [];
  for (const checkout of [...nodes.map((node) => [node.checkout]), []]) {
    const own = mkdtempSync(join(folder, "library-"));
    const args = [join(import.meta.dirname, "library-load.ts"), own, `${size.bytes}`, ...checkout];
    columns.push(JSON.parse(await runIn(root, own, args)));
    rmSync(own, { recursive: true });
  }
  for (const name of Object.keys(columns[0])) {
    const times = columns.map((costs) => costs[name]);
    printRow(`library: ${name}`, times, "  SQLite");
  }
}

async function measureImport(context: Context): Promise<void> {
  const file = join(context.folder, context.redis.name, "dump.rdb");
  const costOf = (node: Node) =>
    withNodeUs(node, "import", file, "--flush", "--to", `redis://127.0.0.1:${node.server.port}`);
  await compare(context, "import of an RDB file", costOf, await prepareRedis(context));
}

async function measureExport(context: Context): Promise<void> {
  await prepareBackups(context);
  await refill(context.redis, context.size);
  const costOf = (node: Node) =>
    fromBackupUs(node, "backup", "export", "--accept", "no-queues", "--rdb");
  await compare(context, "export", costOf, ["Redis's SAVE", () => savingUs(context.redis)]);
}

async function measureRestore(context: Context): Promise<void> {
  await prepareBackups(context);
  const costOf = (node: Node) => fromBackupUs(node, "backup", "restore", "--data-dir");
  await compare(context, "restore of a base backup", costOf, await prepareRedis(context));
}

async function measureCommandLine(context: Context): Promise<void> {
  for (const { server } of context.nodes) await refill(server, context.size);
  await compare(context, "command line: cli KEYS *", (node) =>
    withNodeUs(node, "cli", "-p", `${node.server.port}`, "KEYS", "*"),
  );
  await compare(context, "command line: status", (node) =>
    withNodeUs(node, "status", "--data-dir", join(node.folder, "data")),
  );
}

const parts: Readonly<Record<string, (context: Context) => Promise<void>>> = {
  SQS: measureSqs,
  library: measureLibrary,
  import: measureImport,
  export: measureExport,
  restore: measureRestore,
  "command line": measureCommandLine,
};

async function nodesIn(folder: string, beside: readonly string[]): Promise<Node[]> {
  const checkouts = [root, ...beside];
  const sqsPorts = await Promise.all(checkouts.map(freePort));
  const folders: string[] = [];
  const servers = await makeNodes(folder, beside, (own, n) => {
    folders.push(own);
    return ["--sqs-port", `${sqsPorts[n]}`, "--admin-port", "0", "--backup", join(own, "backup")];
  });
  return checkouts.map((checkout, n) => {
    const finder = [join(checkout, "scripts/program.sh"), "--build"];
    const program = execFileSync("sh", finder, { encoding: "utf8" }).trim();
    return { checkout, folder: folders[n], server: servers[n], program, sqsPort: sqsPorts[n] };
  });
}

export async function measureInterfaces(options: InterfaceOptions): Promise<void> {
  const chosen = Object.keys(parts).filter(options.isChosen);
  if (chosen.length === 0) throw new Error(`--load matches none of ${Object.keys(parts)}`);
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const nodes = await nodesIn(folder, options.beside);
  const flags = ["--appendonly", "no", "--enable-debug-command", "local"];
  const redis = await makeRedis("Redis", folder, "no", condaProgram("redis-server"), flags);
  const servers = [...nodes.map(({ server }) => server), redis];
  try {
    for (const server of servers) await server.start();
    for (const size of options.sizes) {
      const names = [...nodes.map(({ server }) => server.name), "reference"];
      printHeader(`µs of CPU time, ${size.name}`, names);
      for (const name of chosen)
        await parts[name]({ nodes, redis, folder, size, rounds: options.rounds });
    }
  } finally {
    await closeAll(servers, folder);
  }
}
