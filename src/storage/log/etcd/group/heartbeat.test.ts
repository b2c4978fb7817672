// Goal: a leader's time never goes back, and a suspended or late node serves no reads.
// Method: clocks that the test advances, and a channel that records transactions.

import { expect, test } from "vitest";
import { randomOf } from "../../../../platform/testing/random.ts";
import type { LocalMember } from "../../cluster-log.ts";
import type { EtcdChannel } from "../client/channel.ts";
import type { EtcdTransaction } from "../client/requests.ts";
import type { TransactionResult } from "../client/responses.ts";
import { decodeLiveness, type LivenessRecord } from "../format/liveness.ts";
import { followerOn, keys, own } from "../testing/group.ts";
import { checkConditions, deletes, ModelEtcd, puts, recreates } from "../testing/model.ts";
import { Heartbeat } from "./heartbeat.ts";

const validMs = 2000;

class FakeTime {
  wallMs = 1_000_000;
  monotonic = 0;
  readonly clock = {
    nowMs: () => this.wallMs,
    monotonicMs: () => this.monotonic,
    sinceBootMs: () => this.monotonic,
  };
  pass(ms: number): void {
    this.wallMs += ms;
    this.monotonic += ms;
  }
}

function create(time: FakeTime, self: Partial<LocalMember> = {}) {
  let record: LivenessRecord | undefined;
  let revision = 0;
  const transact = async ({ success }: EtcdTransaction): Promise<TransactionResult> => {
    const [put] = success;
    if (put?.kind === "put") record = decodeLiveness(put.value as Buffer);
    return { succeeded: true, revision: ++revision, ranges: [] };
  };
  let ids = 0;
  const heartbeat = new Heartbeat({
    channel: { transact } as unknown as EtcdChannel,
    keys,
    clock: time.clock,
    random: randomOf((length) => Buffer.alloc(length, ++ids)),
    self: { nodeId: "A", peerAddress: "", clientAddress: "", ...self },
    livenessKeys: null,
    validMs,
  });
  return { heartbeat, published: () => record?.clockMs ?? 0, vote: () => record?.vote };
}

test("heartbeat: a node without a store still says that its clock was stepped", async () => {
  const stepped = { wallMs: 3e9, wallState: "stepped" } as const;
  const { heartbeat, vote } = create(new FakeTime(), { readVote: () => stepped });
  await heartbeat.renew();
  expect(vote()).toEqual(stepped);
});

test("heartbeat: while the group's time is paused, the lease still expires", async () => {
  const time = new FakeTime();
  const { heartbeat, published } = create(time);
  const timeMs = time.wallMs + 7_200_000;
  heartbeat.time = { timeMs, leaderMs: () => timeMs };
  for (let n = 0; n < 3; n++) {
    await heartbeat.renew();
    expect([published(), heartbeat.isValid]).toEqual([timeMs, true]);
    time.pass(validMs);
    expect(heartbeat.isValid).toBe(false);
  }
});

test("heartbeat: a renewal is valid for a while on both clocks", async () => {
  const time = new FakeTime();
  const { heartbeat } = create(time);
  expect(heartbeat.isValid).toBe(false);
  await heartbeat.renew();
  time.pass(validMs - 1);
  expect(heartbeat.isValid).toBe(true);
  time.pass(1);
  expect(heartbeat.isValid).toBe(false);
  await heartbeat.renew();
  // The monotonic clock stops while the machine is suspended.
  time.wallMs += validMs;
  expect(heartbeat.isValid).toBe(false);
  await heartbeat.renew();
  // An operator sets the wall clock back.
  time.wallMs -= 60_000;
  time.monotonic += validMs;
  expect(heartbeat.isValid).toBe(false);
});

test("heartbeat: the clock starts above those of earlier leaders and never goes back", async () => {
  const time = new FakeTime();
  const { heartbeat, published } = create(time);
  heartbeat.raiseClock(time.wallMs + 5000);
  expect(heartbeat.floorMs).toBe(time.wallMs + 5000);
  let before = 0;
  for (let n = 0; n < 400; n++) {
    if (n === 200) time.wallMs -= 3000;
    await heartbeat.renew();
    expect(published()).toBeGreaterThanOrEqual(before);
    expect(heartbeat.ceilingMs).toBe(published() + validMs);
    before = published();
    time.pass(500);
  }
  // The wall clock has caught up.
  await heartbeat.renew();
  expect(published()).toBe(time.wallMs);
});

test("heartbeat: only a leader publishes the group's time, and a resignation ends it", async () => {
  const time = new FakeTime();
  const { heartbeat, published } = create(time);
  await heartbeat.renew();
  expect(published()).toBe(0);
  heartbeat.time = { timeMs: 5000, leaderMs: () => 5000 };
  time.pass(1);
  heartbeat.raiseClock(4000);
  await heartbeat.renew();
  expect(heartbeat.ceilingMs).toBe(5000 + validMs);
  heartbeat.endClock();
  expect(heartbeat.ceilingMs).toBe(5000);
});

/** Returns a renewal that comes after the lease has expired. */
async function lateRenewal(etcd: ModelEtcd) {
  const { heartbeat } = await followerOn(etcd);
  await etcd.time.advance(validMs);
  return async () => [await heartbeat.renew(), heartbeat.isValid, heartbeat.incarnation === own];
}

test("heartbeat: a renewal revives neither a deleted record nor its lease", () =>
  checkConditions({
    prepare: lateRenewal,
    rivals: {
      "the record was deleted": deletes(keys.liveness(own)),
      "the record was created again": recreates(keys.liveness(own)),
    },
    won: [true, true, true],
    lost: [false, false, false],
  }));

test("heartbeat: a renewal that another one has overtaken is refused, and then repeated", () =>
  checkConditions({
    prepare: lateRenewal,
    rivals: { "the record was renewed": puts(keys.liveness(own)) },
    won: [true, true, true],
    lost: [true, true, true],
  }));

test("heartbeat: the creation of a record claims nothing about the store", async () => {
  const etcd = new ModelEtcd();
  await followerOn(etcd);
  expect(etcd.get(keys.syncedOf(own))).toBeUndefined();
});
