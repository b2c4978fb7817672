/**
 * Loads the instrumented modules and the tests once, and then runs one test for each message.
 * @module
 */
import { registerHooks } from "node:module";
import { pathToFileURL } from "node:url";
import { parentPort, workerData } from "node:worker_threads";
import * as fc from "fast-check";
import { runSeed } from "../../src/platform/testing/sized.ts";
import { beginFile, tests } from "./collector.ts";

export interface Setup {
  readonly sources: Record<string, string>;
  readonly testFiles: readonly string[];
  /** The mutant that is active while the modules load. */
  readonly mutant?: string;
}

export interface Report {
  /** Null if the test has passed. */
  readonly failure: string | null;
  readonly cpuMs: number;
  /** The mutants that the code has reached since the previous report. */
  readonly reached: readonly string[];
  readonly testCount: number;
}

const { sources, testFiles, mutant } = workerData as Setup;
/** The instrumented code reads and updates this object. The limit on hits ends endless loops. */
const switches = { activeMutant: mutant, currentTestId: "test", hitCount: 0, hitLimit: 1e7 };
const perTest = { test: {} };
Object.assign(globalThis, {
  __stryker__: Object.assign(switches, { mutantCoverage: { perTest } }),
});
fc.configureGlobal({ seed: runSeed(), endOnFailure: true });

const collector = import.meta.resolve("./collector.ts");
registerHooks({
  resolve: (name, context, next) => next(name === "vitest" ? collector : name, context),
  load: (url, context, next) =>
    url in sources
      ? { format: "module-typescript", source: sources[url], shortCircuit: true }
      : next(url, context),
});

async function report(name: string, run: () => Promise<void>): Promise<void> {
  const before = process.threadCpuUsage();
  const failure = await run().then(
    () => null,
    (error) => `${name}: ${error}`,
  );
  const { user, system } = process.threadCpuUsage(before);
  const reached = Object.keys(perTest.test);
  perTest.test = {};
  const cpuMs = (user + system) / 1000;
  parentPort?.postMessage({ failure, cpuMs, reached, testCount: tests.length } satisfies Report);
}

await report("loading", async () => {
  for (const file of testFiles) {
    beginFile(file);
    await import(pathToFileURL(file).href);
  }
});
parentPort?.on("message", ([number, activeMutant]: [number, string?]) => {
  Object.assign(switches, { activeMutant, hitCount: 0 });
  void report(tests[number].name, tests[number].run);
});
