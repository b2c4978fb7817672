/**
 * The files that a run of scripts/test.sh leaves behind. For each step, `STEP.status` has the exit
 * status, and `STEP.log` the output. A step with tests also has vitest's report in `STEP.json`, a
 * line for each file in `STEP.costs`, and the output of the shell's `times` in `STEP.times`.
 * @module
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";

export const resultsFolder = join(import.meta.dirname, "../../.test-results");

export interface TestResult {
  readonly status: string;
  readonly fullName: string;
  readonly meta: { readonly needs?: string; readonly omitted?: boolean };
  readonly failureMessages: readonly string[];
}

export interface FileResult {
  /** The absolute path. */
  readonly name: string;
  /** An error outside of the file's tests, or "". */
  readonly message: string;
  readonly assertionResults: readonly TestResult[];
}

export interface FileCost {
  readonly path: string;
  /** Includes the child processes. */
  readonly cpuSeconds: number;
  readonly elapsedSeconds: number;
}

/** @returns null if the step has written no report. */
export function readReport(folder: string, step: string): readonly FileResult[] | null {
  const path = join(folder, `${step}.json`);
  return existsSync(path) ? JSON.parse(readFileSync(path, "utf8")).testResults : null;
}
