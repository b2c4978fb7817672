// Goal: the table has no alarm that nothing raises, and the reference page equals the table. The
// compiler checks that every alarm has a row.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { renderAlarmList } from "../../scripts/alarms-doc.ts";
import { alarmEvents, alarmTable } from "../../src/base/alarm.ts";
import { isTestFile, root, sourceFiles } from "./sources.ts";

const code = sourceFiles("src", [".ts"]).filter(({ path }) => !isTestFile(path));
const namesAfter = (pattern: RegExp, files = code): string[] =>
  files.flatMap(({ text }) => [...text.matchAll(pattern)]).map((match) => match[1]);

test("alarms: each one is raised somewhere", () => {
  const raised = namesAfter(/\balarm(?:\(\s*|: )"([a-z-]+)"/g);
  expect(alarmEvents.filter((event) => !raised.includes(event))).toEqual([]);
});

test("alarms: docs/alarms.md equals the table (else: npm run alarms:doc)", () => {
  expect(readFileSync(join(root, "docs/alarms.md"), "utf8")).toBe(renderAlarmList());
});

test("alarms: every row says what has happened and what to do", () => {
  const isOdd = (text: string): boolean => text.length < 8 || /[.\n]$/.test(text);
  const odd = Object.entries(alarmTable).filter(
    ([, row]) => isOdd(row.message) || isOdd(row.remedy),
  );
  expect(odd.map(([event]) => event)).toEqual([]);
});

test("alarms: the guides name only alert rules that exist", () => {
  const rules = namesAfter(/- alert: (\w+)/g, sourceFiles("ops/alerts", [".yml"]));
  const named = namesAfter(/`(Strongroom(?!Error`)[A-Z]\w+)`/g, sourceFiles("docs", [".md"]));
  expect(named.filter((name) => !rules.includes(name))).toEqual([]);
});
