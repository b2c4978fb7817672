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

/** Summarizes one step with this exit status and these tests. */
function tally(
  scope: string,
  exit: number,
  ...assertionResults: { status: string }[]
): [number | null, string] {
  const count = (wanted: string) =>
    assertionResults.filter(({ status }) => status === wanted).length;
  const testResults = [{ name: join(root, "x.test.ts"), message: "", assertionResults }];
  const report = { numPassedTests: count("passed"), numFailedTests: count("failed"), testResults };
  const folder = mkdtempSync(join(tmpdir(), "tally-"));
  writeFileSync(join(folder, "unit.json"), JSON.stringify(report));
  writeFileSync(join(folder, "unit.status"), `${exit}\n`);
  writeFileSync(join(folder, "unit.log"), "Unhandled error");
  const ended = spawnSync(process.execPath, ["scripts/tally.ts", folder, scope], { cwd: root });
  rmSync(folder, { recursive: true });
  return [ended.status, String(ended.stdout)];
}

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
  const omitted = { ...skipped, meta: { omitted: true } };
  const counted = /^omitted: 1 tests and \d{3,} further test files.*\n1 passed, 0 failed, 0 skip/;
  expect(tally("quick", 0, passed, omitted)).toEqual([0, expect.stringMatching(counted)]);
  const named = "failed: test/keys/migration.test.ts did not run";
  expect(tally("all", 0, passed)).toEqual([1, expect.stringContaining(named)]);
});
