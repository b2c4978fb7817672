/**
 * Mutation testing of `src/control`. Each mutant faces the tests that reach it, cheapest first,
 * until one fails. See docs/development/testing.md#mutation-testing.
 * @module
 */
import { once } from "node:events";
import { globSync, readFileSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Worker } from "node:worker_threads";
import { instrument } from "./instrument.ts";
import type { Report, Setup } from "./worker.ts";

const survivorsPath = ".stryker/survivors.txt";

/** A worker that has loaded the tests. */
class Runner {
  private readonly worker: Worker;
  readonly loaded: Promise<Report>;

  constructor(setup: Setup) {
    this.worker = new Worker(new URL("./worker.ts", import.meta.url), { workerData: setup });
    this.loaded = this.report();
  }

  private async report(msMax = 120_000): Promise<Report> {
    const [report] = await once(this.worker, "message", { signal: AbortSignal.timeout(msMax) });
    return report;
  }

  /** Rejects if the worker hangs or crashes. */
  async run(test: number, mutant?: string, msMax?: number): Promise<Report> {
    const { failure } = await this.loaded;
    if (failure !== null) throw new Error(failure);
    this.worker.postMessage([test, mutant]);
    return this.report(msMax);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker.terminate();
  }
}

const { values, positionals } = parseArgs({
  options: { again: { type: "boolean" }, "budget-ms": { type: "string", default: "Infinity" } },
  allowPositionals: true,
});
const testFiles = globSync("src/control/*.test.ts").sort();
const modules = globSync("src/control/*.ts", { exclude: testFiles }).sort();
const { sources, mutants } = await instrument(positionals.length > 0 ? positionals : modules);
const setup = { sources, testFiles };

let runner = new Runner(setup);
const loaded = await runner.loaded;
if (loaded.failure !== null) throw new Error(loaded.failure);
const tests: { number: number; cpuMs: number; reached: Set<string> }[] = [];
for (let number = 0; number < loaded.testCount; number++) {
  const { failure, cpuMs, reached } = await runner.run(number);
  if (failure !== null) throw new Error(`without a mutant, ${failure}`);
  tests.push({ number, cpuMs, reached: new Set(reached) });
}
tests.sort((one, other) => one.cpuMs - other.cpuMs);

/** @returns the number of the first test that fails, or null. */
async function firstFailure(on: Runner, candidates: typeof tests, id: string) {
  let spentMs = 0;
  for (const { number, cpuMs } of candidates) {
    const msMax = Math.ceil(10_000 + 20 * cpuMs);
    if ((await on.run(number, id, msMax)).failure !== null) return number;
    spentMs += cpuMs;
    if (spentMs > Number(values["budget-ms"])) break;
  }
  return null;
}

/** Neighboring mutants tend to fail the same test, so it runs first. */
let lastKiller = -1;

async function isKilled(id: string): Promise<boolean> {
  const reaching = tests.filter(({ reached }) => reached.has(id));
  reaching.sort((one, other) => +(other.number === lastKiller) - +(one.number === lastKiller));
  if (reaching.length === 0 && loaded.reached.includes(id)) {
    // The mutant changes a constant, so the modules must be loaded again.
    await using fresh = new Runner({ ...setup, mutant: id });
    return (await firstFailure(fresh, tests, id).catch(() => "crashed")) !== null;
  }
  try {
    const killer = await firstFailure(runner, reaching, id);
    if (killer === null) return false;
    lastKiller = killer;
    if ((await runner.run(killer)).failure === null) return true;
  } catch {
    await replaceRunner();
    return true;
  }
  // This mutant or an earlier one has corrupted the state that the tests share.
  await replaceRunner();
  await using fresh = new Runner(setup);
  return (await firstFailure(fresh, reaching, id).catch(() => "crashed")) !== null;
}

async function replaceRunner(): Promise<void> {
  await runner[Symbol.asyncDispose]();
  runner = new Runner(setup);
}

const earlier = values.again ? readFileSync(survivorsPath, "utf8").split("\n") : null;
const chosen = mutants.filter(({ text }) => earlier?.includes(text) ?? true);
const survivors: string[] = [];
for (const { id, text } of chosen) {
  if (await isKilled(id)) continue;
  survivors.push(`${text}\n`);
  console.log(text);
}
await runner[Symbol.asyncDispose]();
writeFileSync(survivorsPath, survivors.join(""));
console.log(`${mutants.length} mutants, ${chosen.length} tried, ${survivors.length} survived`);
