// Goal: only one supervisor holds an etcd directory, and it stops only if another one evicts it.
// It runs only at its own address.
// @module-tag virtual-time

import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { systemRandom as random } from "../../platform/crypto/random.ts";
import { systemClock as clock } from "../../platform/process/clock.ts";
import { MemoryDisk } from "../../platform/testing/memory-disk.ts";
import { pause } from "../../platform/testing/wait.ts";
import { systemVolumes } from "../../platform/volumes/volumes.ts";
import { Host } from "./host.ts";
import { type MachineRequest, machineSettings } from "./request.ts";

async function hostOn(disk: MemoryDisk, options = {}): Promise<Host> {
  const context = {
    disk,
    volumes: systemVolumes,
    random,
    clock,
    environment: {},
    home: "/home",
    out() {},
    err() {},
  };
  const request: MachineRequest = {
    command: "recover",
    options: { announce: "127.0.0.1", ...options },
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

test("address: one that reaches another machine is refused, but one behind NAT is not", {
  tags: "real-time",
}, async () => {
  const announce = `127.250.${(process.pid >> 8) % 256}.${process.pid % 256}`;
  const peerPort = 11390;
  let forwards = false;
  const gateway = createServer((socket) => {
    socket.on("error", () => {});
    if (!forwards) return void socket.end();
    const inner = connect(peerPort, announce).on("error", () => {});
    socket.pipe(inner).pipe(socket);
  }).listen(0, announce);
  onTestFinished(() => void gateway.close());
  await once(gateway, "listening");
  const announcePeer = `${announce}:${(gateway.address() as AddressInfo).port}`;
  const host = await hostOn(new MemoryDisk(), { announce, announcePeer, peerPort: `${peerPort}` });
  await host.holdPorts();
  await expect(host.requireOwnAddress()).rejects.toThrow("MACHINE_ADDRESS_FOREIGN");
  forwards = true;
  await host.requireOwnAddress();
});
