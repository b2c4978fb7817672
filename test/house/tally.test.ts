// Goal: the summary of `npm test` counts every test, and gives the reason for each skipped one.
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { root } from "./sources.ts";

const passed = { status: "passed", fullName: "a", meta: {} };
const skipped = { status: "skipped", fullName: "b", meta: { needs: "etcd" } };
const failed = { status: "failed", fullName: "c", meta: {}, failureMessages: ["wrong"] };

const omitted = { ...skipped, meta: { omitted: true } };

/** The files of a step with this exit status and these tests. */
function step(name: string, exit: number, ...assertionResults: object[]): Record<string, string> {
  const testResults = [{ name: join(root, "x.test.ts"), message: "", assertionResults }];
  return {
    [`${name}.json`]: JSON.stringify({ testResults }),
    [`${name}.status`]: `${exit}\n`,
    [`${name}.log`]: "Unhandled error",
  };
}

function summarize(scope: string, ...steps: Record<string, string>[]): [number | null, string] {
  const folder = mkdtempSync(join(tmpdir(), "tally-"));
  for (const [name, text] of steps.flatMap(Object.entries)) writeFileSync(join(folder, name), text);
  const ended = spawnSync(process.execPath, ["scripts/tally.ts", folder, scope], { cwd: root });
  rmSync(folder, { recursive: true });
  return [ended.status, String(ended.stdout)];
}

const tally = (scope: string, exit: number, ...tests: object[]) =>
  summarize(scope, step("unit", exit, ...tests));

test("tally: a skipped test is listed with its reason, and is no failure", () => {
  const text = "skipped: x.test.ts > b: needs etcd\n1 passed, 0 failed, 1 skipped\n";
  expect(tally("part", 0, passed, skipped)).toEqual([0, text]);
});

test("tally: a failed test, an error outside of the tests, and a run without tests fail", () => {
  const end = "1 passed, 1 failed, 0 skipped\n";
  expect(tally("part", 1, passed, failed)).toEqual([
    1,
    `failed: unit\n  x.test.ts > c\n    wrong\n${end}`,
  ]);
  expect(tally("part", 1, passed)).toEqual([1, `failed: unit\n  Unhandled error\n${end}`]);
  expect(tally("part", 0, skipped)[0]).toBe(1);
});

test("tally: a test that is skipped without a missing need fails the run", () => {
  const unexplained = { ...skipped, meta: {} };
  const text = "failed: x.test.ts > b did not run\n1 passed, 1 failed, 0 skipped\n";
  expect(tally("part", 0, passed, unexplained)).toEqual([1, text]);
});

test("tally: the quick tier counts what it omits, and the full tier may omit no file", () => {
  const counted = /^This .* adds \d{3,} files and 1 further tests.*\n1 passed, 0 failed, 0 skip/;
  expect(tally("quick", 0, passed, omitted)).toEqual([0, expect.stringMatching(counted)]);
  const named = "failed: test/keys/migration.test.ts did not run";
  expect(tally("all", 0, passed)).toEqual([1, expect.stringContaining(named)]);
});

test("tally: a test that the quick tier has omitted must run in the rest", () => {
  const quick = step("quick", 0, passed, omitted, omitted, omitted);
  const filtered = { status: "skipped", meta: {} };
  const rest = [{ ...passed, ...filtered }, { ...passed, fullName: "b" }, skipped];
  const [, text] = summarize("rest", quick, step("rest", 0, ...rest));
  expect(text.split("\n").filter((line) => line.includes(" x.test.ts"))).toEqual([
    "skipped: x.test.ts > b: needs etcd",
    "failed: x.test.ts > b did not run",
  ]);
  expect(text).toMatch(/migration.test.ts did not run.*\n2 passed, \d+ failed, 1 skipped\n$/s);
});

test("tally: passing in a later step does not excuse a failure", () => {
  const rest = step("rest", 0, passed, { ...failed, status: "passed" });
  expect(summarize("part", step("quick", 1, passed, failed), rest)[0]).toBe(1);
});

test("tally: the costliest files and the total CPU time cover all steps", () => {
  const cost = (path: string, cpuSeconds: number): string =>
    `${JSON.stringify({ path, cpuSeconds, elapsedSeconds: 1 })}\n`;
  const files = {
    "quick.costs": cost("once", 5) + cost("twice", 3),
    "rest.costs": cost("twice", 4),
    "quick.times": "0m0.250000s 0m0.250000s\n2m1.500000s 0m3.000000s\n",
    "rest.times": "0m0.000s 0m0.000s\n1m0.000s 0m0.000s\n",
  };
  const [, text] = summarize("part", step("quick", 0, passed), files);
  expect(text).toMatch(/ 7 s +2 s +twice\n +5 s +1 s +once\ntotal CPU time: 185 s\n/);
});
