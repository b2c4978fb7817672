/**
 * Summarizes the results of `scripts/test.sh`: prints each failed test with the first lines of its
 * message, each skipped test with its reason, and then `N passed, N failed, N skipped`.
 * The results directory has `<step>.status` with the exit
 * status of each step, `<step>.log` with its output and, for test steps, `<step>.json` with the
 * report of vitest. A step that failed without a failed test counts as one failure, so that no
 * error is missed. Its cause is an error outside of the tests, which only the output shows.
 *
 * Usage: tally.ts DIRECTORY quick|all|part. With `all`, a test file that did not run is a failure.
 * @module
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join, relative } from "node:path";
import { sourceFiles } from "../test/house/sources.ts";

interface Report {
  readonly numPassedTests: number;
  readonly numFailedTests: number;
  readonly testResults: readonly {
    readonly name: string;
    readonly message: string;
    readonly assertionResults: readonly {
      readonly status: string;
      readonly fullName: string;
      readonly meta: { readonly needs?: string; readonly omitted?: boolean };
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

const messageLines = 6;
const outputLines = 40;
const [folder = ".", scope] = process.argv.slice(2);
let passed = 0;
let failed = 0;
let skipped = 0;
for (const file of readdirSync(folder)
  .filter((name) => name.endsWith(".status"))
  .sort()) {
  const step = file.slice(0, -".status".length);
  const succeeded = readFileSync(join(folder, file), "utf8").trim() === "0";
  const path = join(folder, `${step}.json`);
  const report = existsSync(path) ? (JSON.parse(readFileSync(path, "utf8")) as Report) : undefined;
  const failures = report?.numFailedTests ?? (succeeded ? 0 : 1);
  passed += report?.numPassedTests ?? (succeeded ? 1 : 0);
  failed += succeeded ? failures : Math.max(failures, 1);
  if (report !== undefined) countNotRun(report);
  if (succeeded) continue;
  console.log(`failed: ${step}`);
  if (report !== undefined) explain(report);
  if ((report?.numFailedTests ?? 0) === 0) printOutput(join(folder, `${step}.log`));
}
console.log(`${passed} passed, ${failed} failed, ${skipped} skipped`);
process.exitCode = failed === 0 && passed > 0 ? 0 : 1;

/** Prints and counts what did not run. Only the tier or a missing need excuses that. */
function countNotRun({ testResults }: Report): void {
  const files = new Set(sourceFiles("", [".test.ts", ".test.tsx"]).map(({ path }) => path));
  let omitted = 0;
  for (const { name, assertionResults } of testResults) {
    const file = relative(process.cwd(), name);
    files.delete(file);
    for (const { status, fullName, meta } of assertionResults) {
      if (status === "passed" || status === "failed") continue;
      if (meta.omitted === true) {
        omitted++;
      } else if (meta.needs === undefined) {
        failAsNotRun(`${file} > ${fullName}`);
      } else {
        console.log(`skipped: ${file} > ${fullName}: needs ${meta.needs}`);
        skipped++;
      }
    }
  }
  if (scope === "all") for (const file of files) failAsNotRun(file);
  if (scope === "quick")
    console.log(
      `omitted: ${omitted} tests and ${files.size} further test files, which are slow or need ` +
        "other programs. 'npm run test:all' runs them",
    );
}

function failAsNotRun(what: string): void {
  console.log(`failed: ${what} did not run`);
  failed++;
}

function explain(report: Report): void {
  for (const { name, message, assertionResults } of report.testResults) {
    const file = relative(process.cwd(), name);
    const broken = assertionResults.filter(({ status }) => status === "failed");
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
