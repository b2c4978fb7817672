// Goal: callers share requests, never take an answer that predates them, and never wait forever.
// Method: a leader whose answers the test sends by hand.
// @module-tag virtual-time
import { expect, test } from "vitest";
import { systemClock } from "../../platform/process/clock.ts";
import { systemScheduler } from "../../platform/process/scheduler.ts";
import { pause } from "../../platform/testing/wait.ts";
import { LeaderRounds } from "./leader-rounds.ts";

function open() {
  const answers: ((isAnswered: boolean) => void)[] = [];
  const leader: { incarnation: string; isBusy?: true } = { incarnation: "a" };
  const ask = () => new Promise<boolean>((resolve) => answers.push(resolve));
  const ports = { clock: systemClock, scheduler: systemScheduler };
  return { answers, leader, rounds: new LeaderRounds({ ...ports, leader: () => leader, ask }) };
}

test("rounds: all who arrive during a request share the next one", async () => {
  const { answers, rounds } = open();
  const first = rounds.next("brief");
  const later = Array.from({ length: 1000 }, () => rounds.next("brief"));
  answers[0](true);
  expect(await first).toBe(true);
  answers[1](false);
  expect(await Promise.all(later)).not.toContain(true);
  expect(answers).toHaveLength(2);
});

test("rounds: a new leader is asked without waiting for the silent one", async () => {
  const { answers, leader, rounds } = open();
  const waiting = rounds.next("failover");
  await pause(3000);
  leader.incarnation = "b";
  await pause(50);
  answers[1](true);
  expect(await waiting).toBe(true);
});

test("rounds: a pipeline waits for a silent leader only once", async () => {
  const { rounds } = open();
  const beginMs = performance.now();
  for (let n = 0; n < 100; n++) expect(await rounds.next("failover")).toBe(false);
  expect(performance.now() - beginMs).toBeCloseTo(5000, -3);
});

test("rounds: a leader in a long request gets its time, except from a brief wait", async () => {
  const { answers, leader, rounds } = open();
  leader.isBusy = true;
  const waiting = rounds.next("failover");
  expect(await rounds.next("brief")).toBe(false);
  await pause(20_000);
  answers[0](true);
  expect(await waiting).toBe(true);
});
