/**
 * Measures the CPU time per operation for a wide table of cases, on one node, on nodes of other
 * checkouts and on Redis. All sync each write, and get the same bytes on one pipelined connection.
 *
 * The time is that of all threads except V8's helpers. If a round has changed data, a node's time
 * includes a flush, less the cost of the smallest possible flush, which a busy node pays only every
 * few seconds. The best round counts, which leaves out occasional work such as compaction.
 * @module
 */
import { mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { encode, RawClient } from "./raw-client.ts";
import { closeAll, condaProgram, makeNodes, makeRedis, type Server } from "./servers.ts";
import { type Case, coreFamilies, type Families, moduleFamilies } from "./sweep-cases.ts";
import type { Size } from "./sweep-data.ts";
import { type Load, Stage, type Target } from "./sweep-load.ts";
import { meansOf, printHeader, printRow } from "./table.ts";
import { Threads } from "./threads.ts";

/** A round doubles until this checkout needs this long for it, or it has this many operations. */
const roundUs = 8000;
const roundOperationsMax = 4096;
/** The warm-up of a case ends with either of these. The small size has warmed most of the code. */
const warmOperations = 10_000;
const warmUs: Readonly<Record<string, number>> = { small: 400_000, large: 100_000 };
/** A case is steady once this many successive rounds have improved no server by this factor. */
const steadyRounds = 4;
const steadyGain = 1.03;
/** Otherwise it ends when each server has spent this long on average, after a few rounds. */
const caseUsMax = 200_000;
const roundsMin = 3;

const flush = [encode([["SAVE"]])];

interface SweepOptions {
  readonly beside: readonly string[];
  readonly sizes: readonly Size[];
  /** Returns true for the "FAMILY NAME" of each case that should run. */
  readonly isChosen: (title: string) => boolean;
}

interface Row extends Case {
  readonly family: string;
  readonly name: string;
}

/** One server's round. The times are per operation. */
interface Round {
  /** Includes the flush. */
  readonly us: number;
  readonly flushUs: number;
  /** The operations that shared a log entry, and thus a sync. Infinite if nothing was logged. */
  readonly perEntry: number;
  /** For the whole round, with its preparation. */
  readonly spentUs: number;
}

class Subject implements Target {
  readonly name: string;
  readonly port: number;
  readonly client: RawClient;
  readonly isNode: boolean;
  readonly threads: Threads;
  private smallestFlushUs = 0;
  /** What the node uses during the wait of the current case, if it has nothing to do. */
  private idleUs = 0;

  constructor(server: Server, client: RawClient, isNode: boolean) {
    this.name = server.name;
    this.port = server.port;
    this.client = client;
    this.isNode = isNode;
    this.threads = new Threads(server.pid);
    if (isNode) this.threads.ignoreCompiler();
  }

  cost(pipelines: readonly Buffer[], waitMs = 0): Promise<number> {
    return this.threads.cost(async () => {
      await this.client.send(pipelines);
      if (waitMs > 0) await sleep(waitMs);
    });
  }

  async measureSmallestFlush(): Promise<void> {
    this.smallestFlushUs = Infinity;
    for (let n = 0; n < 60; n++) {
      await this.client.run(["INCR", "one change"], ["DEL", "one change"]);
      this.smallestFlushUs = Math.min(this.smallestFlushUs, await this.cost(flush));
    }
  }

  async beginCase({ waitMs }: Case): Promise<void> {
    await this.client.send(flush);
    this.idleUs = waitMs === undefined ? 0 : Infinity;
    for (let n = 0; n < 3 && waitMs !== undefined; n++)
      this.idleUs = Math.min(this.idleUs, await this.cost([], waitMs));
  }

  private async appliedIndex(): Promise<number> {
    return Number(/applied_index:(\d+)/.exec(await this.client.text("INFO", "persistence"))?.[1]);
  }

  async round(requests: ReturnType<Load["nextRound"]>, count: number, waitMs = 0): Promise<Round> {
    const { before, operations } = requests;
    const preparation = this.isNode ? [...before, ...flush] : before;
    const beforeUs = before.length === 0 ? 0 : await this.cost(preparation);
    if (!this.isNode) {
      const us = await this.cost(operations);
      return { us: us / count, flushUs: 0, perEntry: Infinity, spentUs: beforeUs + us };
    }
    const index = await this.appliedIndex();
    const busyUs = await this.cost(operations, waitMs);
    const entries = (await this.appliedIndex()) - index;
    const savingUs = entries === 0 ? 0 : await this.cost(flush);
    const flushUs = Math.max(0, savingUs - this.smallestFlushUs);
    const us = Math.max(1, busyUs - this.idleUs) + flushUs;
    const spentUs = beforeUs + us;
    return { us: us / count, flushUs: flushUs / count, perEntry: count / entries, spentUs };
  }
}

const bestOf = (rounds: readonly Round[]): Round =>
  rounds.reduce((best, round) => (round.us < best.us ? round : best));

function isSteady(rounds: readonly Round[]): boolean {
  if (rounds.length <= steadyRounds) return false;
  return bestOf(rounds.slice(0, -steadyRounds)).us < bestOf(rounds).us * steadyGain;
}

/** Runs a case on the nodes alone. @returns the number of operations for its rounds. */
async function warmUp(nodes: readonly Subject[], row: Row, load: Load, size: Size) {
  // Work that is put off needs several operations to stand out from that of an idle node.
  let count = row.waitMs === undefined ? 1 : 8;
  for (let spentUs = 0; load.done < warmOperations && spentUs < warmUs[size.name];) {
    const { before, operations } = load.nextRound(count);
    const clocks = nodes[0].threads.clocks();
    for (const { client } of nodes) await client.send([...before, ...operations]);
    const { allUs } = nodes[0].threads.since(clocks);
    spentUs += allUs;
    if (allUs < roundUs) count = Math.min(2 * count, roundOperationsMax);
  }
  return count;
}

/** The servers take turns in short rounds. @returns the rounds of each server. */
async function measure(subjects: readonly Subject[], row: Row, load: Load, firstCount: number) {
  for (const node of subjects.filter(({ isNode }) => isNode)) await node.beginCase(row);
  const all = subjects.map((): Round[] => []);
  let count = firstCount;
  let leftUs = caseUsMax * subjects.length;
  while (!all.every(isSteady) && (leftUs > 0 || all[0].length < roundsMin)) {
    const requests = load.nextRound(count);
    const order = [...subjects.keys()];
    for (const n of all[0].length % 2 === 0 ? order : order.toReversed())
      all[n].push(await subjects[n].round(requests, count, row.waitMs));
    const latest = all.map((rounds) => rounds[rounds.length - 1]);
    for (const { spentUs } of latest) leftUs -= spentUs;
    if (latest[0].spentUs >= roundUs / 2 || count === roundOperationsMax) continue;
    // The node has become faster since the warm-up.
    count *= 2;
    for (const rounds of all) rounds.length = 0;
  }
  return all;
}

interface Result {
  readonly family: string;
  /** The best time of each server. */
  readonly times: readonly number[];
}

/** A first pass through all cases only warms up V8, so that no result depends on their order. */
async function sweepSize(subjects: readonly Subject[], rows: readonly Row[], size: Size) {
  const nodes = subjects.filter(({ isNode }) => isNode);
  const stage = await Stage.open(subjects, size);
  const loaded = <T>(row: Row, use: (load: Load) => Promise<T>): Promise<T> =>
    stage.withLoad(row, use).catch((cause: Error) => {
      throw new Error(`${row.name}, ${size.name}: ${cause.message}`, { cause });
    });
  const counts: number[] = [];
  for (const row of rows) counts.push(await loaded(row, (load) => warmUp(nodes, row, load, size)));
  for (const node of nodes) await node.measureSmallestFlush();
  const names = subjects.map(({ name }) => name);
  printHeader(`µs of CPU time per operation, ${size.name}`, names, "       flush  per entry");
  const results: Result[] = [];
  for (const [n, row] of rows.entries()) {
    const all = await loaded(row, (load) => measure(subjects, row, load, counts[n]));
    const times = all.map((rounds) => bestOf(rounds).us);
    const { flushUs, perEntry } = bestOf(all[0]);
    const shared = perEntry === Infinity ? "-" : perEntry.toFixed(perEntry < 1 ? 1 : 0);
    const more = flushUs.toFixed(1).padStart(12) + shared.padStart(11);
    printRow(row.family.padEnd(15) + row.name, times, all.every(isSteady) ? more : `${more} ~`);
    results.push({ family: row.family, times });
  }
  return results;
}

function printMeans(subjects: readonly Subject[], results: readonly Result[]): void {
  const timesOf = (some: readonly Result[]) => some.map(({ times }) => times);
  const names = subjects.map(({ name }) => name);
  printHeader("geometric means", names);
  for (const [family, own] of Map.groupBy(results, ({ family }) => family))
    printRow(`${family}, ${own.length} rows`, meansOf(timesOf(own)));
  printRow(`all ${results.length} rows`, meansOf(timesOf(results)));
  const redis = subjects.findIndex(({ isNode }) => !isNode);
  for (const [n, { name }] of subjects.slice(0, Math.max(0, redis)).entries()) {
    const over = (ratio: number) => results.filter(({ times }) => times[n] > ratio * times[redis]);
    console.log(`${name}: ${over(5).length} rows over 5 times Redis, ${over(20).length} over 20`);
  }
}

function rowsOf(families: Families, { isChosen }: SweepOptions): Row[] {
  const all = Object.entries(families).flatMap(([family, cases]) =>
    Object.entries(cases).map(([name, one]) => ({ ...one, family, name })),
  );
  return all.filter(({ family, name }) => isChosen(`${family} ${name}`));
}

async function sweepRows(subjects: readonly Subject[], rows: Row[], { sizes }: SweepOptions) {
  if (rows.length === 0) return;
  const results: Result[] = [];
  for (const size of sizes) results.push(...(await sweepSize(subjects, rows, size)));
  printMeans(subjects, results);
}

export async function sweep(options: SweepOptions): Promise<void> {
  const [core, modules] = [coreFamilies, moduleFamilies].map((all) => rowsOf(all, options));
  if (core.length + modules.length === 0) throw new Error("--load matches no case of the sweep");
  const folder = mkdtempSync(join(tmpdir(), "strongroom-bench-"));
  const nodes = await makeNodes(folder, options.beside);
  const noRewrite = ["--auto-aof-rewrite-percentage", "0"];
  const redis = await makeRedis("Redis", folder, "always", condaProgram("redis-server"), noRewrite);
  try {
    using held = new DisposableStack();
    const subjects: Subject[] = [];
    for (const server of [...nodes, redis]) {
      await server.start();
      const client = held.use(await RawClient.connect(server.port));
      subjects.push(new Subject(server, client, server !== redis));
      // Warms up the code that runs once for each log entry.
      for (let n = 0; n < 2000 && server !== redis; n++)
        await client.run(["HINCRBY", "hash", "field", 1], ["HGET", "hash", "field"]);
    }
    await sweepRows(subjects, core, options);
    await sweepRows(subjects.slice(0, -1), modules, options);
  } finally {
    await closeAll([...nodes, redis], folder);
  }
}
