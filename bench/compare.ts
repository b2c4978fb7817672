/**
 * Compares Strongroom with Valkey and with other commits, at the same durability. The servers
 * alternate, and each result is the median of the rounds. Only the ratios carry over to other
 * machines.
 * @module
 */
import type { Panel } from "./chart.ts";
import { commonKeys, commonLoads } from "./common-loads.ts";
import { benchmark, benchmarkFor, fill, type Load, type Measured, prepare } from "./load.ts";
import { enterProduction, productionClient } from "./production.ts";
import { makeBeside, type Rivals, type Server } from "./servers.ts";
import { geometricMean, median } from "./statistics.ts";

/** Both profiles measure restarted servers. production.ts describes the second one. */
export const profiles = ["plain", "production"] as const;
type Profile = (typeof profiles)[number];

/** Keys that no load uses. */
const bystanderKeys = 10_000;
const bystanderBytes = 20;

export interface CompareOptions extends Rivals {
  readonly profiles: readonly Profile[];
  /** Other checkouts, whose nodes run beside Strongroom and Valkey. */
  readonly beside: readonly string[];
  readonly rounds: number;
  /** Duration of one measurement. */
  readonly seconds: number;
  /** Names of the loads to run; empty: all. */
  readonly names: readonly string[];
}

interface Result extends Measured {
  /** CPU time of all the server's threads per request, in microseconds. */
  readonly cpuUs: number;
  readonly rssBytes: number;
}

const chosen = (all: readonly Load[], { names }: CompareOptions): Load[] =>
  all.filter(({ name }) => names.length === 0 || names.includes(name));

/** V8 compiles the code of a load after a few tens of thousands of requests. */
function warmUp(server: Server, load: Load, keys: number): Promise<Measured> {
  return benchmarkFor(server.port, { ...load, pipeline: 16 }, keys, 1);
}

async function measure(server: Server, load: Load, keys: number, seconds: number): Promise<Result> {
  const begin = performance.now();
  const before = server.cpuSeconds();
  const measured = await benchmarkFor(server.port, load, keys, seconds);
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

/** Fills a server for a load, and restarts it, because most servers in use have been restarted. */
async function fillAndRestart(server: Server, load: Load): Promise<void> {
  await server.start();
  await prepare(server.port, load, commonKeys);
  // Without any data, a restarted node would be the same as a new one.
  await fill(server.port, bystanderKeys, bystanderBytes);
  if (load.before === undefined)
    await benchmark(server.port, { ...load, pipeline: 16, requests: commonKeys }, commonKeys);
  await server.stop();
  await server.start();
}

/**
 * Measures the forms of one load, single and pipelined, on new servers.
 * @returns for each form, Strongroom's rate divided by that of each other server, by its name.
 */
async function compareForms(forms: readonly Load[], profile: Profile, options: CompareOptions) {
  const isProduction = profile === "production";
  const { servers, close } = await makeBeside(options, options.beside, isProduction);
  const workers: (() => void)[] = [];
  const results = new Map<Load, [name: string, ratio: number][]>();
  try {
    for (const server of servers) {
      await fillAndRestart(server, forms[0]);
      if (isProduction) workers.push(await enterProduction(server.port));
    }
    await Promise.all(servers.map((server) => server.quiet()));
    const client = { options: isProduction ? productionClient : [] };
    for (const server of servers) await warmUp(server, { ...forms[0], ...client }, commonKeys);
    for (const load of forms) {
      const ratios = await inRounds(servers, load, options.rounds, async (server) => {
        if (load.consumes && load.pipeline > 1) await prepare(server.port, load, commonKeys);
        return measure(server, { ...load, ...client }, commonKeys, options.seconds);
      });
      results.set(
        load,
        servers.slice(1).map(({ name }, n) => [name, ratios[n + 1]]),
      );
    }
  } finally {
    for (const disconnect of workers) disconnect();
    await close();
  }
  return results;
}

async function compareProfile(profile: Profile, options: CompareOptions): Promise<Panel[]> {
  const { fsync, rounds } = options;
  console.log(`\nCommon loads, ${profile}, 50 clients, appendfsync ${fsync}, ${rounds} rounds`);
  const all = chosen(commonLoads, options);
  const panels = new Map<string, Map<string, number>>();
  for (const [name, forms] of Map.groupBy(all, (load) => load.name.split(" -P")[0]))
    for (const [{ pipeline }, ratios] of await compareForms(forms, profile, options))
      for (const [server, ratio] of ratios) {
        const title = `${server}, ${profile}, ${pipeline > 1 ? "pipelined" : "single"}`;
        panels.set(title, (panels.get(title) ?? new Map()).set(name, ratio));
      }
  return [...panels].map(([title, ratios]) => ({ title, ratios }));
}

export async function compareCommon(options: CompareOptions): Promise<void> {
  const panels: Panel[] = [];
  for (const profile of options.profiles) panels.push(...(await compareProfile(profile, options)));
  console.log();
  for (const panel of panels) printMean(panel);
}

function printMean({ title, ratios }: Panel): void {
  const all = [...ratios.values()];
  const [mean, least] = [geometricMean(all), Math.min(...all)].map((ratio) => ratio.toFixed(2));
  console.log(`  geometric mean: ${mean} of ${title}; the lowest is ${least}`);
}
