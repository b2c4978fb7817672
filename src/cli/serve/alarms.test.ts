// Goal: every alarm has a log message that says what happened, and a counter.
// Method: collects the events of all `alarm("event", …)` calls and of all jobs in the source code.
import { readdirSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { alarmEvents } from "../../replica/counters/alarms.ts";
import { alarmMessages } from "./alarms.ts";

const source = new URL("../../", import.meta.url);

test("alarms: each event in the source code has a message", () => {
  const events = new Set<string>();
  for (const path of readdirSync(source, { recursive: true, encoding: "utf8" })) {
    if (!path.endsWith(".ts") || path.endsWith(".test.ts")) continue;
    const text = readFileSync(new URL(path, source), "utf8");
    for (const [, event] of text.matchAll(/\balarm(?:\(\s*|: )"([a-z-]+)"/g))
      events.add(event as string);
  }
  expect([...events].sort()).toEqual(Object.keys(alarmMessages).sort());
  expect([...alarmEvents].sort()).toEqual(Object.keys(alarmMessages).sort());
});
