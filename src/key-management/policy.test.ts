// Goal: the node rotates keys automatically, exactly once, when a policy requires it. An invalid
// policy prevents startup.
// @module-tag virtual-time

import { expect, test } from "vitest";
import { movableClock } from "../backup/write/testing/rig.ts";
import { openTestNode, type TestNode } from "../node/testing/harness.ts";
import { systemClock } from "../platform/process/clock.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { pause, until } from "../platform/testing/wait.ts";
import { parsePolicy } from "./policy.ts";

const active = (node: TestNode) => node.node.keys.keyring().active;

test("policy: a limit applies to both keys or to the named one, and the last limit wins", () => {
  const never = Number.POSITIVE_INFINITY;
  expect(parsePolicy([])).toEqual({
    storage: { ageMs: never, bytes: never, writes: never },
    log: { ageMs: never, bytes: never, writes: never },
  });
  expect(parsePolicy(["30d", "storage:100GB", "log:1000000writes", "log:12h"])).toEqual({
    storage: { ageMs: 30 * 86_400_000, bytes: 100 * 2 ** 30, writes: never },
    log: { ageMs: 43_200_000, bytes: never, writes: 1_000_000 },
  });
});

test.each(["", "30", "d", "0d", "-1d", "30days", "index:30d", "1.5gb", "30 d"])(
  "policy: %j is refused",
  (text) => {
    expect(() => parsePolicy([text])).toThrow(/KEY_POLICY_INVALID/);
  },
);

test("policy: a start with an invalid policy is refused", async () => {
  await expect(openTestNode(new MemoryDisk(), { rotateAfter: ["soon"] })).rejects.toMatchObject({
    code: "KEY_POLICY_INVALID",
  });
});

test("policy: only the key that reached its limit is rotated, once", async () => {
  const node = await openTestNode(new MemoryDisk(), { rotateAfter: ["log:40writes"] });
  for (let n = 0; n < 50; n++) await node.run("set", `k${n}`, "v");
  await until(() => active(node).log !== 2);
  expect(active(node)).toEqual({ storage: 1, log: 4, index: 3, peer: 5001 });
  expect(node.node.keys.history().filter(({ kind }) => kind === "activate")).toHaveLength(1);
  await node.node.close();
});

test("policy: the age of a key counts from the time in its entry", async () => {
  const { clock, pass } = movableClock();
  const options = { rotateAfter: ["storage:2h"], clock: "trusted" as const };
  const node = await openTestNode(new MemoryDisk(), options, clock);
  await node.run("set", "k", "v");
  pass(3_700_000);
  await pause(250);
  expect(active(node).storage).toBe(1);
  pass(3_700_000);
  await until(() => active(node).storage === 4);
  await node.node.close();
});

test("policy: a clock that is refused does not make a key old", async () => {
  const { clock, pass } = movableClock();
  const disk = new MemoryDisk();
  const options = { rotateAfter: ["storage:2h"] };
  const first = await openTestNode(disk, options, clock);
  await first.run("set", "k", "v");
  await first.node.close();
  pass(400 * 86_400_000);
  const node = await openTestNode(disk, options, clock);
  await pause(5000);
  expect(active(node).storage).toBe(1);
  await node.node.close();
});

test("policy: a start rotates only keys that were active for an hour", async () => {
  const disk = new MemoryDisk();
  let ahead = 0;
  const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + ahead };
  const start = () => openTestNode(disk, { rotateOnStartup: true, clock: "trusted" }, clock);
  for (const [hours, storage, log] of [
    [0, 1, 2],
    [2, 4, 5],
    [0, 4, 5],
    [2, 6, 7],
  ] as const) {
    ahead += hours * 3_600_000;
    const node = await start();
    await until(() => active(node).storage === storage && active(node).log === log);
    await pause(50);
    expect(active(node)).toEqual({ storage, log, index: 3, peer: 5001 });
    await node.node.close();
  }
});
