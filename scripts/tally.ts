/**
 * Summarizes the results of `scripts/test.sh`: prints the costs, unless the tier is quick,
 * each failed test with the first lines of its message, each skipped test with its reason, and then
 * `N passed, N failed, N skipped`. A step that failed without a failed test counts as one failure,
 * so that no error is missed. Its cause is an error outside of the tests, which only the output
 * shows.
 *
 * Usage: tally.ts DIRECTORY quick|all|rest|part. With `all` and `rest`, every test in the
 * repository must have run in one of the steps, unless the machine cannot provide what it needs.
 * @module
 */
import { readdirSync, readFileSync } from "node:fs";
import { basename, join, relative } from "node:path";
import { sourceFiles } from "../test/house/sources.ts";
import {
  type FileCost,
  type FileResult,
  readReport,
  type TestResult,
} from "../test/support/results.ts";

const messageLines = 6;
const outputLines = 40;
const [folder = ".", scope] = process.argv.slice(2);
const isComplete = scope === "all" || scope === "rest";
const filesEndingIn = (suffix: string): string[] =>
  readdirSync(folder)
    .filter((name) => name.endsWith(suffix))
    .sort();
const read = (name: string): string => readFileSync(join(folder, name), "utf8").trim();
const hasFailed = ({ status }: TestResult): boolean => status === "failed";
let passed = 0;
let failed = 0;
let skipped = 0;

if (scope !== "quick") printCosts(isComplete ? 20 : 5);
countTests(filesEndingIn(".status").flatMap((name) => countStep(basename(name, ".status"))));
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;

function printCosts(filesMax: number): void {
  const lines = filesEndingIn(".costs").flatMap((name) => read(name).split("\n"));
  if (lines.length === 0) return;
  const costs = lines.map((line): FileCost => JSON.parse(line));
  const rows = Array.from(
    Map.groupBy(costs, ({ path }) => path),
    ([path, runs]) => ({
      path,
      cpu: runs.reduce((sum, run) => sum + run.cpuSeconds, 0),
      elapsed: runs.reduce((sum, run) => sum + run.elapsedSeconds, 0),
    }),
  );
  const cell = (seconds: number): string => `${Math.round(seconds)} s`.padStart(8);
  console.log("CPU time  elapsed  costliest files");
  for (const { path, cpu, elapsed } of rows.sort((a, b) => b.cpu - a.cpu).slice(0, filesMax))
    console.log(`${cell(cpu)} ${cell(elapsed)}  ${path}`);
  const times = filesEndingIn(".times").map(read).join(" ");
  let total = 0;
  for (const [, minutes, seconds] of times.matchAll(/(\d+)m(\S+)s/g))
    total += 60 * Number(minutes) + Number.parseFloat(seconds);
  console.log(`total CPU time: ${Math.round(total)} s`);
}

/** Explains a failed step, and counts the failure unless its tests show it. @returns its report. */
function countStep(step: string): readonly FileResult[] {
  const files = readReport(folder, step) ?? [];
  if (read(`${step}.status`) === "0") return files;
  console.log(`failed: ${step}`);
  explain(files);
  if (!files.some(({ assertionResults }) => assertionResults.some(hasFailed))) {
    printOutput(join(folder, `${step}.log`));
    failed++;
  }
  return files;
}

/** Counts each test once. Only the tier or a missing need excuses one that ran in no step. */
function countTests(files: readonly FileResult[]): void {
  const unseen = new Set(sourceFiles("", [".test.ts", ".test.tsx"]).map(({ path }) => path));
  const results = files.flatMap(({ name, assertionResults }) => {
    const file = relative(process.cwd(), name);
    unseen.delete(file);
    return assertionResults.map((test, n) => ({ ...test, n, title: `${file} > ${test.fullName}` }));
  });
  let omitted = 0;
  // Two tests of a file may have the same name.
  for (const runs of Map.groupBy(results, ({ n, title }) => `${n} ${title}`).values()) {
    const [{ title, meta }] = runs;
    const needs = runs.find((run) => !run.meta.omitted)?.meta.needs;
    if (runs.some(hasFailed)) failed++;
    else if (runs.some(({ status }) => status === "passed")) passed++;
    else if (meta.omitted === true && !isComplete) omitted++;
    else if (needs === undefined) failAsNotRun(title);
    else {
      console.log(`skipped: ${title}: needs ${needs}`);
      skipped++;
    }
  }
  if (isComplete) for (const file of unseen) failAsNotRun(file);
  if (scope === "quick")
    console.log(
      `This was the quick tier. 'npm run test:all' adds ${unseen.size} files and ${omitted} ` +
        "further tests, and 'npm run check' checks formatting, lint and types.",
    );
}

function failAsNotRun(what: string): void {
  console.log(`failed: ${what} did not run`);
  failed++;
}

function explain(files: readonly FileResult[]): void {
  for (const { name, message, assertionResults } of files) {
    const file = relative(process.cwd(), name);
    const broken = assertionResults.filter(hasFailed);
    if (broken.length === 0 && message !== "") printFailure(file, message);
    for (const test of broken)
      printFailure(`${file} > ${test.fullName}`, test.failureMessages.join("\n"));
  }
}

function printFailure(what: string, message: string): void {
  console.log(`  ${what}`);
  for (const line of message.split("\n").slice(0, messageLines)) console.log(`    ${line}`);
}

/** Prints the errors outside of the tests or, if the output has none, its last lines. */
function printOutput(path: string): void {
  const lines = readFileSync(path, "utf8").split("\n");
  const at = lines.findIndex((line) => /Unhandled|Failed Suites|Startup Error/.test(line));
  const from = at < 0 ? Math.max(0, lines.length - outputLines) : at;
  for (const line of lines.slice(from, from + outputLines)) console.log(`  ${line}`);
}
