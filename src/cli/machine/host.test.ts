// Goal: only one supervisor holds an etcd directory, and it stops only if another one evicts it.
// @module-tag virtual-time
import { expect, onTestFinished, test } from "vitest";
import { systemRandom as random } from "../../platform/crypto/random.ts";
import { systemClock as clock } from "../../platform/process/clock.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause } from "../../platform/testing/wait.ts";
import { Host } from "./host.ts";
import { type MachineRequest, machineSettings } from "./request.ts";

async function hostOn(disk: MemoryDisk): Promise<Host> {
  const context = { disk, random, clock, environment: {}, home: "/home", out() {}, err() {} };
  const request: MachineRequest = {
    command: "recover",
    options: { announce: "127.0.0.1" },
    redisFlags: undefined,
    token: undefined,
    environment: {},
  };
  const host = new Host(
    context,
    request,
    "/etcd",
    await machineSettings(context, request, "/etcd"),
  );
  onTestFinished(() => host.close());
  return host;
}

test("claim: an eviction stops the running supervisor, but not its successor", async () => {
  const disk = new MemoryDisk();
  const running = await hostOn(disk);
  const next = await hostOn(disk);
  await running.claim();
  await expect(next.claim()).rejects.toThrow("DATA_DIR_IN_USE");
  await pause(1000);
  expect(running.signal.aborted).toBe(false);

  const claimed = next.claim(true);
  await pause(1000);
  expect(running.signal.aborted).toBe(true);
  running.close();
  await claimed;
  await pause(1000);
  expect(next.signal.aborted).toBe(false);
  expect(disk.lock("/etcd/lock")).toBeNull();
});
