// Goal: repeated events create a limited number of lines, whatever their number and addresses, and
// all are counted.
import { expect, test } from "vitest";
import type { AuditEvent } from "./event.ts";
import { Repeats, rowsMax, singleMax, userRowsMax, windowMs } from "./repeats.ts";

const failedLogin = (from: string, port = 1): AuditEvent => {
  return { event: "login", what: "auth", code: "WRONGPASS", who: `client ${port}`, from, port };
};

test("repeats: password guesses are counted; other events are still written", () => {
  const repeats = new Repeats();
  let written = 0;
  for (let n = 0; n < 100_000; n++)
    if (repeats.admits(failedLogin("10.0.0.1", n), n / 10, 1000 + n)) written++;
  expect(written).toBe(singleMax);
  expect(repeats.admits(failedLogin("10.0.0.2"), 10_000, 0)).toBe(true);
  const flush: AuditEvent = { event: "command", what: "flushall", from: "10.0.0.1", port: 1 };
  expect(repeats.admits(flush, 10_000, 0)).toBe(true);
  expect(repeats.due(windowMs - 1)).toEqual([]);
  expect(repeats.counting).toBe(true);
  const [summary, ...more] = repeats.due(windowMs);
  expect(more).toEqual([]);
  expect(summary).toMatchObject({
    event: { event: "login", what: "auth", code: "WRONGPASS", from: "10.0.0.1" },
    count: 100_000 - singleMax,
    sinceMs: 1000 + singleMax,
    untilMs: 1000 + 99_999,
  });
  // Ports and clients differ between the combined events.
  expect(summary?.event).not.toHaveProperty("port");
  expect(summary?.event).not.toHaveProperty("who");
  expect(repeats.counting).toBe(false);
});

test("repeats: if there are too many addresses, further ones share a line", () => {
  const repeats = new Repeats();
  let written = 0;
  for (let n = 0; n < 10_000; n++) if (repeats.admits(failedLogin(`10.0.${n}`), 0, 1)) written++;
  expect(written).toBe(rowsMax + singleMax);
  const due = repeats.due(windowMs);
  expect(due.map(({ event, count }) => [event.from, count])).toEqual([
    ["several", 10_000 - written],
  ]);
  // Another kind of event still has its own line.
  for (let n = 0; n < rowsMax; n++) repeats.admits(failedLogin(`10.1.${n}`), windowMs, 1);
  const flush: AuditEvent = { event: "command", what: "flushall", from: "10.0.0.9", port: 1 };
  expect(repeats.admits(flush, windowMs, 1)).toBe(true);
});

test("repeats: no flood hides the command of a change, or its user", () => {
  const repeats = new Repeats();
  const run = (user: string, command: string, calls = 1): boolean => {
    const detail = { command, calls };
    return repeats.admits({ event: "admin", what: "RunCommands", user, detail }, 0, 1);
  };
  for (let calls = 0; calls < 100; calls++) run("eve", "set", calls);
  expect([run("eve", "del"), run("ann", "set"), run("eve", "set", 100)]).toEqual([
    true,
    true,
    false,
  ]);
  let written = 0;
  for (let n = 0; n < 4 * userRowsMax; n++) if (run(`user${n}`, "set")) written++;
  expect(written).toBeLessThan(userRowsMax);
  expect(run("eve", "flushall")).toBe(true);
  expect(repeats.due(windowMs)[0].event).toMatchObject({ user: "eve", detail: { command: "set" } });
});
