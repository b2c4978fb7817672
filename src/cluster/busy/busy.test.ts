// Goal: a leader that is computing stays the leader, and one that hangs does not.
// Method: scripted samples of the main thread; then the real worker while this thread is blocked.

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { until } from "../../platform/testing/wait.ts";
import { MainThreadWatch } from "./main-thread.ts";
import { ThreadBusySigner } from "./signer.ts";

test("busy: only a blocked thread that uses the CPU counts, and only for a minute", () => {
  const watch = new MainThreadWatch(1000, { turn: 0, nowMs: 0, cpuMs: 0 });
  expect(watch.isBusy({ turn: 1, nowMs: 1000, cpuMs: 1000 })).toBe(false);
  expect(watch.isBusy({ turn: 1, nowMs: 2000, cpuMs: 2000 })).toBe(true);
  expect(watch.isBusy({ turn: 1, nowMs: 3000, cpuMs: 2005 })).toBe(false);
  expect(watch.isBusy({ turn: 1, nowMs: 60_000, cpuMs: 3000 })).toBe(true);
  expect(watch.isBusy({ turn: 1, nowMs: 61_000, cpuMs: 4000 })).toBe(false);
});

test("busy: the worker contacts etcd while the main thread is computing", {
  tags: "slow",
}, async () => {
  let isContacted = false;
  const etcd = createServer((socket) => {
    isContacted = true;
    socket.destroy();
  });
  await once(etcd.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void etcd.close());
  const endpoints = [`http://127.0.0.1:${(etcd.address() as AddressInfo).port}`];
  const signer = new ThreadBusySigner({ endpoints, connect: () => expect.unreachable() }, 30);
  onTestFinished(() => signer.close());
  signer.standFor({ livenessKey: "liveness", syncedKey: "synced", createRevision: 1, endpoints });
  await until(() => {
    for (const endMs = performance.now() + 30; performance.now() < endMs;);
    return isContacted;
  });
});
