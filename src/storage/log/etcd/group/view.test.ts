// Goal: a new leader's clock starts above every time that an earlier leader used, and no higher.
// Method: the key changes that a follower sees.

import { createHmac } from "node:crypto";
import { expect, test, vi } from "vitest";
import { systemClock } from "../../../../platform/process/clock.ts";
import type { LivenessKeys } from "../../cluster-log.ts";
import { GroupKeys } from "../format/keys.ts";
import { checkLiveness, decodeLiveness, encodeLiveness } from "../format/liveness.ts";
import { GroupView } from "./view.ts";

const keys = new GroupKeys("/test");
const a = "a".repeat(32);
const b = "b".repeat(32);
const validMs = 2000;

/**
 * Liveness record `a` leads with the clock 10,000. Liveness record `b` follows with the clock
 * 11,000.
 */
function watch(clock = systemClock, livenessKeys: LivenessKeys | null = null) {
  const view = new GroupView(clock, { incarnation: "c".repeat(32) }, livenessKeys);
  const at = (modRevision: number) => ({ createRevision: 1, modRevision });
  const renew = (incarnation: string, clockMs: number, revision: number, more = {}): void => {
    const key = keys.liveness(incarnation);
    const liveness = { nodeId: "n", peerAddress: "h:1", clientAddress: "h:2", validMs, clockMs };
    const value = encodeLiveness(key, { ...liveness, ...more }, null);
    view.livenessChanged({ key, value, ...at(revision) });
  };
  const name = (value: string, revision: number): void =>
    view.leaderChanged({ key: keys.leader, value: Buffer.from(value), ...at(revision) });
  renew(a, 10_000, 1);
  name(a, 1);
  renew(b, 11_000, 2);
  return { view, renew, name };
}

test("view: only the leader may have used times after its last renewal", () => {
  expect(watch().view.newestClockMs).toBe(10_000 + validMs);
});

test("view: the clock of a leader that resigns ends at its last renewal", () => {
  const { view, renew, name } = watch();
  renew(a, 11_200, 3);
  name("", 3);
  expect(view.newestClockMs).toBe(11_200);
});

test("view: a leader that goes without a last renewal keeps its whole period", () => {
  const { view, name } = watch();
  view.livenessRecords.delete(a);
  name("", 3);
  expect(view.newestClockMs).toBe(10_000 + validMs);
});

test("view: neither a follower's wall clock nor an implausible one raises the next leader", () => {
  const { view, renew } = watch({ ...systemClock, nowMs: () => 10_000, monotonicMs: () => 0 });
  renew(b, 200_000, 3);
  expect(view.newestClockMs).toBe(10_000 + validMs);
  renew(a, 3_600_000, 4);
  expect(view.newestClockMs).toBe(10_000 + validMs);
});

test("view: a leader's clock is ignored if only this node's wrong clock supports it", () => {
  const { view, renew } = watch();
  view.appliedTimeMs = view.groupTimeMs = () => 9000;
  renew(a, Date.now(), 3);
  expect(view.newestClockMs).toBe(9000);
});

test("view: an old record has no vote, and a silent node keeps its own for an hour", () => {
  let elapsedMs = 0;
  const clock = { ...systemClock, nowMs: () => 1e9 + elapsedMs, monotonicMs: () => elapsedMs };
  const view = new GroupView(clock, { incarnation: "c".repeat(32) }, null);
  const key = keys.liveness(a);
  const voting = (wallMs: number, modRevision: number) => {
    const value = encodeLiveness(key, { ...record, vote: { wallMs } }, null);
    return { key, value, createRevision: 1, modRevision };
  };
  view.load({ leader: undefined, lost: undefined, livenessRecords: [voting(5, 1)], synced: [] });
  expect(view.ballotFor("own")).toMatchObject({ votes: [], isIncomplete: true });
  elapsedMs = 2 * validMs;
  expect(view.ballotFor("own")).toMatchObject({ votes: [], isIncomplete: false });
  view.livenessChanged(voting(7, 2));
  elapsedMs += 3_600_000;
  expect(view.ballotFor("own").votes).toMatchObject([{ wallMs: 3_600_007, isSilent: true }]);
  elapsedMs++;
  expect(view.ballotFor("own").votes).toEqual([]);
});

/** This node's clock is ten minutes behind the log, whose last entry has the time 9,000. */
function watchFromBehind(livenessKeys: LivenessKeys | null = null) {
  const time = { elapsedMs: 0 };
  const clock = { ...systemClock, nowMs: () => -600_000, monotonicMs: () => time.elapsedMs };
  const watched = watch(clock, livenessKeys);
  watched.view.appliedTimeMs = () => 9000;
  return { ...watched, time };
}

test("view: a node that is far behind continues the leader's clock, but never hurries it", () => {
  const { view, renew, name, time } = watchFromBehind();
  time.elapsedMs = 500;
  expect(view.newestClockMs).toBe(10_500);
  time.elapsedMs = 5000;
  expect(view.newestClockMs).toBe(10_000 + validMs);
  renew(a, 15_000, 3);
  name("", 3);
  time.elapsedMs = 9000;
  expect(view.newestClockMs).toBe(15_000);
});

test("view: it continues from the log if the leader's record is implausible or forged", () => {
  const { view, renew } = watchFromBehind();
  renew(a, 400_000, 3);
  expect(view.newestClockMs).toBe(9000);
  const requiringMac = { report() {} } as unknown as LivenessKeys;
  const forged = watchFromBehind(requiringMac);
  forged.renew(a, 400_000, 3, { vote: { wallMs: 400_000 } });
  expect(forged.view.newestClockMs).toBe(9000);
  expect(forged.view.ballotFor("own").votes).toEqual([]);
});

test("view: it continues from a leader that has used the group's time, however old the log", () => {
  const { view, renew } = watchFromBehind();
  renew(a, 400_000, 3, { vote: { wallMs: 0 } });
  expect(view.newestClockMs).toBe(400_000);
});

function keysWith(secret: string): LivenessKeys {
  const tagOf = (text: Buffer) => createHmac("sha256", secret).update(text).digest();
  return {
    sign: (text) => ({ keyId: 1, tag: tagOf(text) }),
    isValid: (text, { tag }) => tag.equals(tagOf(text)),
    report: vi.fn(),
  };
}

const record = { nodeId: "n", peerAddress: "h:1", clientAddress: "h:2", validMs, clockMs: 0 };

test("liveness: the MAC covers the record's key and each of its bytes", () => {
  const own = keysWith("secret");
  const key = keys.liveness(a);
  const value = encodeLiveness(key, record, own);
  expect(checkLiveness(key, value, own)).toBe("valid");
  expect(checkLiveness(keys.liveness(b), value, own)).toBe("invalid");
  for (let at = 0; at < value.indexOf(',"keyId"'); at++)
    expect(checkLiveness(key, Buffer.from(value.with(at, value[at] ^ 1)), own)).toBe("invalid");
  const extended = Buffer.from(`${value}`.replace(/\}$/, ',"peerAddress":"evil:1"}'));
  expect(checkLiveness(key, extended, own)).toBe("unsigned");
});

test("liveness: a record cannot claim an endless lease, or be of any size or type", () => {
  const decode = (change: object) =>
    decodeLiveness(Buffer.from(JSON.stringify({ ...record, ...change })));
  expect(decode({ validMs: 2 ** 40 }).validMs).toBe(30_000);
  for (const change of [{ clockMs: "1" }, { peerAddress: 1 }, { peerAddress: "h".repeat(4096) }])
    expect(decode(change).nodeId).toBe("");
});

test("view: a wrong MAC makes no member, and keeps one only briefly and unchanged", () => {
  const own = keysWith("secret");
  const { view, time } = watchFromBehind(own);
  let modRevision = 10;
  const addressAfter = (peerAddress: string, signer: LivenessKeys | null) => {
    const key = keys.liveness(b);
    const value = encodeLiveness(key, { ...record, peerAddress }, signer);
    view.livenessChanged({ key, value, createRevision: 1, modRevision: ++modRevision });
    return view.member(b)?.peerAddress;
  };
  for (const signer of [null, keysWith("guess")])
    expect(addressAfter("evil:1", signer)).toBeUndefined();
  expect(addressAfter("h:1", own)).toBe("h:1");
  time.elapsedMs = 4000;
  expect(addressAfter("evil:1", keysWith("guess"))).toBe("h:1");
  time.elapsedMs = 6000;
  expect(addressAfter("evil:1", keysWith("guess"))).toBeUndefined();
});

test("view: a machine that rejoins under a new node id has only one vote", () => {
  const { view, renew } = watch();
  const vote = { wallMs: 1e12 };
  renew(a, 12_000, 3, { nodeId: "other", peerAddress: "h:3", vote });
  renew(b, 12_000, 4, { nodeId: "old", vote });
  renew("d".repeat(32), 12_000, 5, { nodeId: "new", vote });
  expect(view.ballotFor("own").votes).toHaveLength(2);
});
