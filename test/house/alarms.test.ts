// Goal: the table has no alarm that nothing raises. The compiler checks the opposite.
import { expect, test } from "vitest";
import { alarmMessages } from "../../src/base/alarm.ts";
import { isTestFile, sourceFiles } from "./sources.ts";

test("alarms: each one is raised somewhere", () => {
  const raised = sourceFiles("src", [".ts"])
    .filter(({ path }) => !isTestFile(path))
    .flatMap(({ text }) => [...text.matchAll(/\balarm(?:\(\s*|: )"([a-z-]+)"/g)])
    .map((match) => match[1]);
  expect(Object.keys(alarmMessages).filter((event) => !raised.includes(event))).toEqual([]);
});
