/**
 * Compares Strongroom with Valkey and kvrocks, at the same durability. The servers alternate, and
 * each result is the median of the rounds. Only the ratios carry over to other machines.
 * @module
 */
import { writeFileSync } from "node:fs";
import { chart, type Panel } from "./chart.ts";
import { commonKeys, commonLoads } from "./common-loads.ts";
import { runJobs } from "./jobs.ts";
import { benchmarkFor, fill, type Load, loads, type Measured, prepare } from "./load.ts";
import { makeRivals, type Rivals, type Server } from "./servers.ts";

export interface CompareOptions extends Rivals {
  readonly rounds: number;
  /** Duration of one measurement, after a one-second warm-up. */
  readonly seconds: number;
  /** Names of the loads to run; empty: all. */
  readonly names: readonly string[];
  /** Path of an SVG file for the ratios of the common loads. */
  readonly chart: string | undefined;
}

interface Result extends Measured {
  /** CPU time of all the server's threads per request, in microseconds. */
  readonly cpuUs: number;
  readonly rssBytes: number;
}

const jobs: Load = { name: "BullMQ job", command: [], pipeline: 1, requests: 0 };

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
const meanOf = (ratios: readonly number[]): number =>
  Math.exp(ratios.reduce((sum, ratio) => sum + Math.log(ratio), 0) / ratios.length);
const chosen = (all: readonly Load[], { names }: CompareOptions): Load[] =>
  all.filter(({ name }) => names.length === 0 || names.includes(name));

async function measure(server: Server, load: Load, keys: number, seconds: number): Promise<Result> {
  const run = (how: Load, time: number): Promise<Measured> =>
    load === jobs ? runJobs(server.port, 3 * time) : benchmarkFor(server.port, how, keys, time);
  // V8 compiles the code of a load after a few tens of thousands of requests.
  await run({ ...load, pipeline: 16 }, 1);
  const begin = performance.now();
  const before = server.cpuSeconds();
  const measured = await run(load, seconds);
  const requests = (measured.rate * (performance.now() - begin)) / 1000;
  const cpuUs = ((server.cpuSeconds() - before) * 1e6) / requests;
  return { ...measured, cpuUs, rssBytes: server.rssBytes() };
}

/** Prints the medians of one load. @returns Strongroom's rate divided by that of each server. */
async function inRounds(
  servers: readonly Server[],
  { name }: Load,
  rounds: number,
  run: (server: Server) => Promise<Result>,
): Promise<number[]> {
  const results = new Map(servers.map((server) => [server, [] as Result[]]));
  for (let round = 0; round < rounds; round++)
    for (const server of round % 2 === 0 ? servers : servers.toReversed())
      results.get(server)?.push(await run(server));
  const of = (server: Server, field: keyof Result): number =>
    median((results.get(server) ?? []).map((result) => result[field]));
  console.log(`  ${name}`);
  return servers.map((server) => {
    const ratio = of(servers[0], "rate") / of(server, "rate");
    const cells = [
      `${Math.round(of(server, "rate")).toLocaleString("en")}/s`.padStart(11),
      `p99 ${of(server, "p99Ms").toFixed(1)} ms`.padEnd(12),
      `${of(server, "cpuUs").toFixed(1)} µs`.padStart(9),
      `${Math.round(of(server, "rssBytes") / 2 ** 20)} MiB`.padStart(9),
    ];
    console.log(`    ${ratio.toFixed(2)} of ${server.name.padEnd(10)} ${cells.join("  ")}`);
    return ratio;
  });
}

/** Each measurement gets a fresh server. */
export async function compareCommon(options: CompareOptions): Promise<void> {
  console.log(`\nCommon loads, 50 clients, appendfsync ${options.fsync}, ${options.rounds} rounds`);
  const { servers, close } = await makeRivals(options);
  const panels = servers.slice(1).flatMap(({ name }) =>
    ["single", "16 pipelined"].map((how) => ({
      title: `${name}, ${how}`,
      ratios: new Map<string, number>(),
    })),
  );
  try {
    for (const load of chosen([...commonLoads, jobs], options)) {
      // kvrocks rejects one of BullMQ's scripts.
      const able = load === jobs ? servers.slice(0, 2) : servers;
      const [, ...ratios] = await inRounds(able, load, options.rounds, async (server) => {
        await server.start();
        await prepare(server.port, load, commonKeys);
        return measure(server, load, commonKeys, options.seconds).finally(() => server.erase());
      });
      for (const [n, ratio] of ratios.entries())
        panels[2 * n + Number(load.pipeline > 1)].ratios.set(load.name.split(" -P")[0], ratio);
    }
  } finally {
    await close();
  }
  for (const panel of panels) printMean(panel);
  if (options.chart !== undefined) writeFileSync(options.chart, chart(panels));
}

function printMean({ title, ratios }: Panel): void {
  const all = [...ratios].filter(([name]) => name !== jobs.name).map(([, ratio]) => ratio);
  if (all.length === 0) return;
  const [mean, least] = [meanOf(all), Math.min(...all)].map((ratio) => ratio.toFixed(2));
  console.log(`  geometric mean: ${mean} of ${title}; the lowest is ${least}`);
}

/**
 * Fills the servers with values of 1 KiB. Background work of one server must not slow another one
 * down, so each measurement waits until that work has finished.
 */
export async function compareLarge(keys: number, options: CompareOptions): Promise<void> {
  const all = chosen(loads, options);
  if (all.length === 0) return;
  console.log(`\n${keys.toLocaleString("en")} keys of 1 KiB, 50 clients, ${options.rounds} rounds`);
  const { servers: rivals, close } = await makeRivals(options);
  // kvrocks would sync after each of the SETs that fill it.
  const servers = rivals.slice(0, 2);
  try {
    for (const server of servers) {
      await server.start();
      const rate = Math.round(keys / (await fill(server.port, keys)));
      console.log(`  ${server.name}: filled at ${rate.toLocaleString("en")}/s`);
    }
    for (const load of all)
      await inRounds(servers, load, options.rounds, async (server) => {
        await Promise.all(servers.filter((other) => other !== server).map((each) => each.quiet()));
        return measure(server, load, keys, options.seconds);
      });
    await servers[0].kill();
    console.log(`  start after a kill: ${Math.round(await servers[0].start())} ms`);
  } finally {
    await close();
  }
}
