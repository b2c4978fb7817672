// Goal: clients of blocking commands are served in order of arrival, before the next command, and
// never twice, even after a restart.
// Method: apply batches with real commands to a state machine, and read its replies.
import { expect, test } from "vitest";
import { ByteWriter } from "../../../base/bytes.ts";
import { endWaitCode } from "../../../formats/codec/batch.ts";
import type { Command } from "../../../formats/codec/testing/batches.ts";
import { openScripts } from "../../../replica/scripts.ts";
import { codeToSpec } from "../../commands/table.ts";
import { StateMachine } from "../machine.ts";
import type { ControlApplier } from "../ports.ts";
import { command, Rig } from "../testing/rig.ts";

const numbered = (number: number): Buffer => new ByteWriter(8).safe64(number).finish();

/** A blocking command outside a transaction. */
function waits(number: number, name: string, ...args: string[]): Command {
  return command(0, name, ...args, numbered(number));
}

const ends = (...numbers: number[]): Command => ({
  code: endWaitCode,
  database: 0,
  args: numbers.map(numbered),
});

test("waiting: a push serves a client before the next command", () => {
  const rig = new Rig();
  expect(rig.batch(1, waits(7, "blpop", "q", "0"))).toEqual(["before 0", "parked 7"]);
  const calls = rig.batch(2, command(0, "lpush", "q", "a"), command(0, "lpop", "q"));
  expect(calls).toEqual(["before 0", "1", "serve 7", '["q" "a"]', "before 1", "null"]);
});

test("waiting: 1,000 clients of one key are served in order", () => {
  const rig = new Rig();
  const count = 1000;
  for (let n = 1; n <= count; n++) rig.batch(n, waits(n, "blpop", "other", "q", "0"));
  const elements = Array.from({ length: count + 1 }, (_, n) => `e${n + 1}`);
  const served = rig.replies(5000, command(0, "rpush", "q", ...elements));
  expect(served).toEqual([`${count + 1}`, ...elements.slice(0, -1).map((e) => `["q" "${e}"]`)]);
  expect(rig.machine.waiting.queue.size).toBe(0);
  expect(rig.replies(5001, command(0, "lpop", "q"))).toEqual([`"e${count + 1}"`]);
});

test("waiting: a wait that has ended gets nothing, and a served one cannot end", () => {
  const rig = new Rig();
  rig.batch(1, waits(1, "blpop", "q", "0"), waits(2, "blpop", "q", "0"));
  expect(rig.batch(2, ends(1))).toContain("ended 1");
  expect(rig.replies(3, command(0, "rpush", "q", "a"))).toEqual(["1", '["q" "a"]']);
  expect(rig.batch(4, ends(1, 2))).not.toContain("ended 2");
});

test("waiting: the queue is in the same flush as the data", () => {
  const rig = new Rig();
  for (let n = 1; n <= 600; n++) rig.batch(n, waits(n, "blpop", "q", `r${n}`, "0"));
  rig.batch(700, command(0, "rpush", "q", "a", "b"), ends(3));
  rig.shelf.begin();
  rig.shelf.land();
  rig.resident.evictAll();
  // A new machine on the same databases has only the stored queue.
  const control: ControlApplier = {
    proposerOf: ({ session }) => session,
    applyControl: () => {},
  };
  const again = new StateMachine(rig.databases, codeToSpec, control, openScripts());
  again.appliedIndex = rig.machine.appliedIndex;
  const restarted = Object.assign(new Rig(), { machine: again });
  const served = restarted.batch(
    800,
    command(0, "rpush", "q", "c"),
    command(0, "rpush", "r9", "d"),
  );
  expect(served.filter((call) => call.startsWith("serve"))).toEqual(["serve 4", "serve 9"]);
  expect(again.waiting.queue.size).toBe(600 - 5);
});

test("waiting: no command reaches the queue", () => {
  const rig = new Rig();
  rig.batch(1, waits(1, "blpop", "q", "0"));
  expect(rig.databases.directory.count(0)).toBe(0);
  rig.batch(2, command(0, "flushall"), command(0, "swapdb", "0", "1"));
  expect(rig.replies(3, command(0, "rpush", "q", "a"))).toEqual(["1", '["q" "a"]']);
});

test("waiting: a blocking command without a number is refused", () => {
  expect(() => new Rig().batch(1, command(0, "blpop", "q", "0"))).toThrow("FORMAT_RANGE");
});

test("waiting: served clients cause the keyspace events of Redis", () => {
  const rig = new Rig();
  const events: string[] = [];
  rig.databases.listener = {
    wants: () => true,
    keyEvent: (_class, event, _db, key) => event !== "new" && events.push(`${event} ${key}`),
  };
  rig.batch(1, waits(1, "blpop", "q", "0"), waits(2, "blmove", "q", "r", "left", "left", "0"));
  rig.batch(2, command(0, "rpush", "q", "a", "b"));
  rig.batch(3, waits(3, "bzmpop", "0", "1", "z", "max"), command(0, "zadd", "z", "1", "a"));
  expect(events).toEqual([
    ...["rpush q", "lpop q", "lpush r", "lpop q", "del q"],
    ...["zadd z", "zpopmax z", "del z"],
  ]);
});

test("waiting: a new entry serves every reader of a stream", () => {
  const rig = new Rig();
  rig.batch(1, command(0, "xadd", "s", "1-1", "f", "a"));
  rig.batch(2, waits(1, "xread", "block", "0", "streams", "s", "$"));
  rig.batch(3, waits(2, "xread", "block", "0", "streams", "t", "s", "0", "1-1"));
  rig.batch(4, waits(3, "xread", "block", "0", "streams", "s", "9"));
  const entry = '[["s" [["2-1" ["f" "b"]]]]]';
  const calls = rig.batch(5, command(0, "xadd", "s", "2-1", "f", "b"));
  expect(calls).toEqual(["before 0", '"2-1"', "serve 1", entry, "serve 2", entry]);
  expect(rig.machine.waiting.queue.size).toBe(1);
});

test("waiting: each entry goes to one consumer of a group", () => {
  const rig = new Rig();
  rig.batch(1, command(0, "xgroup|create", "s", "g", "0", "mkstream"));
  for (const [n, name] of ["c", "d", "e"].entries())
    rig.batch(2 + n, waits(n, "xreadgroup", "group", "g", name, "block", "0", "streams", "s", ">"));
  rig.batch(5, command(0, "xadd", "s", "1-1", "f", "a"), command(0, "xadd", "s", "2-1", "f", "b"));
  expect(rig.machine.waiting.queue.size).toBe(1);
  const acknowledged = rig.replies(6, command(0, "xack", "s", "g", "1-1", "2-1"));
  expect(acknowledged).toEqual(["2"]);
});

test.each([
  ["del", "s"],
  ["set", "s", "v"],
  ["rename", "s", "t"],
  ["flushdb"],
  ["swapdb", "0", "1"],
])("waiting: consumers of a group get an error after %s", (name, ...args) => {
  const rig = new Rig();
  rig.batch(1, command(0, "xgroup|create", "s", "g", "0", "mkstream"));
  rig.batch(2, waits(1, "xreadgroup", "group", "g", "c", "block", "0", "streams", "s", ">"));
  rig.batch(3, waits(2, "xread", "block", "0", "streams", "s", "$"));
  const calls = rig.batch(4, command(0, name, ...args));
  expect(calls.slice(-2)).toEqual([
    "serve 1",
    expect.stringMatching(name === "set" ? /^-WRONGTYPE/ : /^-NOGROUP/),
  ]);
  expect(rig.machine.waiting.queue.size).toBe(1);
});
