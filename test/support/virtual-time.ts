/**
 * Runs each unit test with the tag `virtual-time` in the simulator's event queue, so that the speed
 * of the machine cannot change the order of events. Hazard: virtual time does not wait for sockets,
 * threads or asynchronous calls on real files. See docs/development/testing.md.
 * @module
 */
import { AsyncLocalStorage, createHook } from "node:async_hooks";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers/promises";
import { aroundEach, expect } from "vitest";
import { systemRandom } from "../../src/platform/crypto/random.ts";
import { systemClock } from "../../src/platform/process/clock.ts";
import { runSeed, sized } from "../../src/platform/testing/sized.ts";
import { runningTest } from "../../src/platform/testing/time-tag.ts";
import { systemVolumes } from "../../src/platform/volumes/volumes.ts";
import { World } from "../simulation/world.ts";

const seed = runSeed();
/** How long an immediate takes, and with it each operation of an in-memory disk or log. */
const immediatesMs = [0.1, 0.2, 0.3, 0.05, 0.5];
const immediateMs = immediatesMs[seed % immediatesMs.length];
/** A test that waits in vain ends here, because the timers of its nodes never run out. */
const eventsMax = sized(500_000, 100_000_000);

/** The kinds of Node.js's asynchronous resources that complete in real time. */
const realResources = /^(FSREQ|TCP|PIPE|UDP|GETADDRINFO|WORKER|PROCESS)/;
/** Tells the running test's resources from those of work that earlier tests have left behind. */
const realWork = new AsyncLocalStorage<{ first?: Error }>();
const realWorkHook = createHook({
  trackPromises: false,
  init(_id, type) {
    const found = realWork.getStore();
    if (found !== undefined && realResources.test(type))
      found.first ??= new Error(`virtual time does not wait for ${type}; use the tag real-time`);
  },
});

function refusePoll(): never {
  throw new Error("expect.poll waits in real time; use `until` in a test with virtual time");
}

/** A thread from an earlier test creates no new resource, so the hook would miss it. */
function refuseVolumes(): never {
  const error = new Error("virtual time does not wait for volume threads; use the tag real-time");
  const found = realWork.getStore();
  if (found !== undefined) found.first ??= error;
  throw error;
}

/** Redirects the sources of time and chance, apart from the global timers that `run` replaces. */
function redirectTo(world: World): Disposable {
  const { clock, scheduler, random } = world.portsOf(world.outside);
  const undo = new DisposableStack();
  const replace = (target: object, members: object): void => {
    const real = Object.keys(members).map((name) => [name, Reflect.get(target, name)]);
    undo.defer(() => Object.assign(target, Object.fromEntries(real)));
    Object.assign(target, members);
  };
  undo.defer(syncBuiltinESMExports);
  replace(Date, { now: clock.nowMs });
  replace(performance, { now: clock.monotonicMs });
  replace(systemClock, { sinceBootMs: clock.sinceBootMs });
  replace(systemRandom, random);
  replace(expect, { poll: refusePoll });
  replace(systemVolumes.threads, { run: refuseVolumes });
  replace(timers, {
    setImmediate: scheduler.yieldNow,
    setTimeout: (ms = 1, value?: unknown, options?: { signal?: AbortSignal }) =>
      scheduler.delay(ms, options?.signal).then(() => value),
  });
  syncBuiltinESMExports();
  return undo;
}

async function runInVirtualTime(runTest: () => Promise<void>): Promise<void> {
  const world = new World(seed, null, { immediateMs, eventsMax });
  const found: { first?: Error } = {};
  using _redirected = redirectTo(world);
  realWorkHook.enable();
  await realWork
    .run(found, () => world.run(runTest))
    .finally(() => {
      realWorkHook.disable();
      // Such a test passes only on a machine that is fast enough.
      if (found.first !== undefined) throw found.first;
    });
}

aroundEach(async (runTest, { task }) => {
  const { tags = [] } = task;
  const isReal = tags.includes("real-time");
  const isVirtual = !isReal && tags.includes("virtual-time");
  runningTest.lacksTimeTag = !isReal && !isVirtual;
  runningTest.isVirtual = isVirtual;
  try {
    await (isVirtual ? runInVirtualTime(runTest) : runTest());
  } finally {
    runningTest.lacksTimeTag = false;
    runningTest.isVirtual = false;
    if (isVirtual && task.result?.state !== "pass")
      console.log(`To repeat this test, set STRONGROOM_SEED=${seed}.`);
  }
});
