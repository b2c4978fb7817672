// Goal: a node locks on time once no KEK can unwrap its keys, and never while one can.
// Method: nodes on an in-memory disk, with test KEKs that fail on demand and a clock that the test
// advances.
// @module-tag virtual-time
import { expect, test, vi } from "vitest";
import { StrongroomError } from "../base/errors.ts";
import { openTestNode } from "../node/testing/harness.ts";
import { systemClock } from "../platform/process/clock.ts";
import { systemScheduler } from "../platform/process/scheduler.ts";
import { MemoryDisk } from "../platform/testing/memory-disk.ts";
import { until } from "../platform/testing/wait.ts";
import type { Replica } from "../replica/replica.ts";
import { KekLock } from "./kek-lock.ts";
import { openSingle } from "./testing/group.ts";
import { Providers } from "./testing/providers.ts";

const limitMs = 300_000;

async function watched(keks: string[]) {
  const providers = new Providers();
  const { node, alarms } = await openTestNode(
    new MemoryDisk(),
    { keks },
    { openKek: providers.open },
  );
  const context = (node as unknown as { replica: Replica }).replica.node;
  const time = { ms: 0 };
  const clock = { ...systemClock, monotonicMs: () => time.ms };
  const locks: [number, string][] = [];
  const note = ({ code }: StrongroomError): void => void locks.push([time.ms, code]);
  const lock = new KekLock(() => ({ ...context, clock }), limitMs, note);
  const pass = async (ms: number, stepMs = 10_000): Promise<void> => {
    for (const end = time.ms + ms; time.ms < end; await systemScheduler.yieldNow()) {
      time.ms += stepMs;
      lock.tick();
    }
  };
  const kek = (name: string) => providers.made.get(name) ?? expect.unreachable();
  return { node, alarms, time, locks, pass, kek };
}

test.each(["gone", "down", "silent"] as const)(
  "lock: a KEK that is %s locks in time",
  async (how) => {
    const { node, locks, pass, kek, time } = await watched(["test:a"]);
    await pass(2 * limitMs);
    expect(locks).toEqual([]);
    const revokedMs = time.ms;
    if (how === "silent") kek("test:a").unwrap = () => new Promise(() => {});
    else kek("test:a")[how] = true;
    await pass(2 * limitMs);
    expect(locks).toEqual([[expect.any(Number), "KEK_REVOKED"]]);
    expect(locks[0][0] - revokedMs).toBeLessThanOrEqual(limitMs);
    expect(locks[0][0] - revokedMs).toBeGreaterThanOrEqual(limitMs - 60_000);
    await node.close();
  },
);

test("lock: one KEK that works, a short outage or a paused process lock nothing", async () => {
  const { node, alarms, locks, pass, kek } = await watched(["test:a", "test:b"]);
  kek("test:a").gone = true;
  await pass(2 * limitMs);
  expect(alarms.join()).not.toContain("lock-soon");
  kek("test:b").down = true;
  await pass(limitMs / 2);
  expect(alarms.join()).toContain("lock-soon");
  kek("test:b").down = false;
  await pass(limitMs);
  await pass(10 * limitMs, 10 * limitMs);
  await pass(limitMs);
  expect(locks).toEqual([]);
  await node.close();
});

test("lock: the next start waits for a denied KEK, and has every write", async () => {
  const disk = new MemoryDisk();
  const providers = new Providers();
  const options = { keks: ["test:a"], lockWithoutKekMs: limitMs };
  const first = await openTestNode(disk, options, { openKek: providers.open });
  await first.run("set", "k", "v");
  await first.node.close();
  const kek = providers.made.get("test:a") ?? expect.unreachable();
  kek.gone = true;
  const plain = openTestNode(disk, { keks: options.keks }, { openKek: providers.open });
  await expect(plain).rejects.toMatchObject({ code: "KEK_DENIED" });
  const alarms: string[] = [];
  const alarm = (event: string): void => void alarms.push(event);
  const starting = openTestNode(disk, options, { openKek: providers.open, alarm });
  await until(() => alarms.includes("kek-unavailable"));
  kek.gone = false;
  const second = await starting;
  expect(await second.run("get", "k")).toBe("$1\r\nv\r\n");
  await second.node.close();
});

test("lock: settings with which the node would never lock are refused", async () => {
  for (const more of [{}, { encryption: "off", keks: [] }] as const) {
    const opening = openTestNode(new MemoryDisk(), { lockWithoutKekMs: limitMs, ...more });
    await expect(opening).rejects.toMatchObject({ code: "CONFIG_INVALID" });
  }
});

test("lock: a KEK whose source is gone does not count, although it is in memory", async () => {
  const { replica, alarms } = await openSingle({ keks: ["test:a"], lockWithoutKekMs: 10_000 });
  replica.node.kekSet.keks[0].confirm = () => {
    throw new StrongroomError("KEK_MISSING");
  };
  await until(() => alarms.some((alarm) => alarm.startsWith("locked")));
});

test("lock: the key that a check unwraps is zeroed", async () => {
  const { node, pass, kek } = await watched(["test:a"]);
  const unwrap = vi.spyOn(kek("test:a"), "unwrap");
  await pass(10_000);
  expect(await unwrap.mock.results[0].value).toEqual(Buffer.alloc(32));
  await node.close();
});
