// Goal: a slot migration survives an outage of minutes, and is never started twice at a time.
// Method: a scripted admin client, and a clock that advances a minute with each failure.
import { expect, onTestFinished, test, vi } from "vitest";
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import type { Clock } from "../../base/ports.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { migrate } from "./migration.ts";

const wanted = { source: 0, target: 1, slots: "5", force: false };

/** @param script - The answers of `getSlots`: an error, or the state of move 1 or 2. */
function scripted(script: (ErrorCode | [number: number, state: string, problem?: string])[]) {
  const backoff = vi.spyOn(keepAliveScheduler, "delay").mockResolvedValue();
  onTestFinished(() => backoff.mockRestore());
  let nowMs = 0;
  const seen = { started: 0, lines: [] as string[] };
  const getSlots = async () => {
    const next = script.length > 1 ? script.shift()! : script[0];
    if (typeof next === "string") {
      nowMs += 60_000;
      throw new StrongroomError(next);
    }
    const [number, state, problem = ""] = next;
    const move = { number, state, problem, target: 1, slots: "5" };
    const isDone = number > 0 && state === "ended" && problem === "";
    const source = { group: 0, leader: "a:1", slots: isDone ? "none" : "5", move };
    return { groups: [source, { group: 1, leader: "b:1", slots: isDone ? "5" : "none" }] };
  };
  const moveSlots = async () => ({ number: ++seen.started });
  const clock = { monotonicMs: () => nowMs } as Clock;
  const context = { clock, err: (line: string) => seen.lines.push(line) };
  return { seen, done: migrate(context, async () => ({ getSlots, moveSlots }) as never, wanted) };
}

test("migration: it starts again after a failover of minutes, and says so", async () => {
  const undone: [number, string, string] = [1, "ended", "the group's leader has changed"];
  const outage: ErrorCode[] = ["CLUSTER_NO_LEADER", "PEER_UNREACHABLE", "ADMIN_NOT_RUNNING"];
  const { seen, done } = scripted([[0, "ended"], undone, ...outage, undone, [2, "ended"]]);
  await done;
  expect(seen.started).toBe(2);
  expect(seen.lines.join("\n")).toMatch(/was rolled back.*trying again for 4m/s);
});

test("migration: a repeated command waits for the move that is running", async () => {
  const { seen, done } = scripted([[1, "copying"], "ADMIN_NOT_RUNNING", [1, "ended"]]);
  await done;
  expect(seen.started).toBe(0);
});

test("migration: a retry starts nothing if the target already owns the slots", async () => {
  const undone: [number, string, string] = [1, "ended", "the group's leader has changed"];
  const { seen, done } = scripted([[0, "ended"], undone, [2, "ended"]]);
  await done;
  expect(seen.started).toBe(1);
});

test("migration: the first request is sent even if the target owns the slots", async () => {
  // Only the node can tell the operator that the source does not own them.
  const { seen, done } = scripted([[1, "ended"]]);
  await done;
  expect(seen.started).toBe(1);
});

test("migration: it gives up after five minutes, or at once if waiting cannot help", async () => {
  for (const code of ["CLUSTER_NO_LEADER", "CLUSTER_NONE"] as const)
    await expect(scripted([code]).done).rejects.toMatchObject({ code });
});
