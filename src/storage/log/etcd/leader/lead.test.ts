// Goal: a node that resigns never keeps the leadership, even if etcd does not respond at first. A
// candidate that loses does not advance its clock.
// Method: channels that the test controls.

import { expect, test } from "vitest";
import { Signal } from "../../../../base/signal.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { systemScheduler } from "../../../../platform/process/scheduler.ts";
import { until } from "../../../../platform/testing/wait.ts";
import type { EtcdTransaction } from "../client/requests.ts";
import { GroupKeys } from "../format/keys.ts";
import { LogTail } from "../group/tail.ts";
import { EtcdLeader, type LeadershipDeps } from "./lead.ts";

test("lead: a resignation is repeated until etcd has confirmed it", async () => {
  const keys = new GroupKeys("/test");
  let answers = false;
  let emptied = 0;
  const transact = async ({ compare, success }: EtcdTransaction) => {
    if (!answers) throw new GrpcError(14, "unreachable");
    const put = success.at(-1);
    expect(compare?.[0]).toMatchObject({ key: keys.leader, to: 7 });
    if (put?.kind === "put" && put.value.length === 0) emptied++;
    return { succeeded: true, revision: 8, ranges: [] };
  };
  // Time passes a thousand times faster.
  const scheduler = { ...systemScheduler, delay: (ms: number) => systemScheduler.delay(ms / 1000) };
  const leadership = new EtcdLeader({
    channel: { transact },
    keys,
    view: { leader: { incarnation: "a", revision: 7 } },
    heartbeat: { createRevision: 3, endClock() {}, prepare: () => ({}), renewed() {} },
    tail: new LogTail(),
    observer: { refresh: async () => {} },
    clock: { monotonicMs: () => performance.now() * 1000 },
    scheduler,
    changed: new Signal(scheduler),
    validMs: 2000,
  } as unknown as LeadershipDeps);
  Object.assign(leadership, { term: 7, leads: true });
  await leadership.resign(Promise.resolve());
  expect([leadership.leads, emptied]).toEqual([false, 0]);
  answers = true;
  await until(() => emptied > 0);
  expect(emptied).toBe(1);
});

test("lead: a candidate that loses does not take the winner's limit for its clock", async () => {
  const view = {
    leader: { incarnation: "", revision: 7 },
    livenessRecords: new Map(),
    newestClockMs: 1000,
  };
  const transact = async ({ compare = [] }: EtcdTransaction) => {
    // The winner takes over while the candidate compares its position with the log.
    Object.assign(view, { leader: { incarnation: "b", revision: 8 }, newestClockMs: 3000 });
    const isTakeover = compare.some((one) => "to" in one && one.to === 7);
    return { succeeded: !isTakeover, revision: 8, ranges: [{ found: [] }] };
  };
  const floors: number[] = [];
  const raiseClock = (floorMs: number): number => floors.push(floorMs);
  const leadership = new EtcdLeader({
    channel: { transact },
    keys: new GroupKeys("/test"),
    view,
    heartbeat: { incarnation: "a", exists: {}, raiseClock, prepare: () => ({}) },
    random: { public: Buffer.alloc },
    validMs: 2000,
  } as unknown as LeadershipDeps);
  expect(await leadership.takeOver({ index: 0, revision: 0 })).toBe(false);
  expect(floors).toEqual([1000]);
});

test("lead: a node that would refuse writes lets the others go first, but not for ever", () => {
  let nowMs = 10_000;
  const livenessRecords = new Map([["old", { seenMs: nowMs, validMs: 2000 }]]);
  const view = { leader: { incarnation: "old", revision: 7 }, livenessRecords };
  const heartbeat = { incarnation: "own", createRevision: 3, graceMs: 0 };
  const clock = { monotonicMs: () => nowMs };
  const deps = { view, heartbeat, clock, validMs: 2000 } as unknown as LeadershipDeps;
  const healthy = new EtcdLeader(deps);
  const unfit = new EtcdLeader(deps);
  unfit.defers = () => true;
  nowMs += Math.ceil(healthy.waitMs);
  expect([healthy.waitMs, unfit.waitMs]).toEqual([0, 3000]);
  nowMs += 3000;
  expect(unfit.waitMs).toBe(0);
  // A leader resigns. Each election has its own delay.
  view.leader = { incarnation: "", revision: 9 };
  expect([healthy.waitMs, unfit.waitMs]).toEqual([0, 3000]);
  // An operator has chosen this node, or it has won without an answer.
  for (const incarnation of [">own", "own"]) {
    view.leader = { incarnation, revision: view.leader.revision + 1 };
    expect(unfit.waitMs).toBe(0);
  }
});
