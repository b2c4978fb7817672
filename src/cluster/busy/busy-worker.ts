/**
 * A worker thread that sends busy signals while the leader's main thread is computing. Hazard: a
 * leader that hangs must be replaced. The thread therefore stays silent if the process uses no CPU,
 * as with a dead disk, and once the main thread has been blocked for longer than any request needs.
 * ThreadBusySigner starts it.
 * @module
 */
import { parentPort, workerData } from "node:worker_threads";
import { GrpcConnection } from "../../platform/net/grpc.ts";
import { EtcdChannel } from "../../storage/log/etcd/client/channel.ts";
import { busySign, type LeadingLiveness } from "../../storage/log/etcd/group/busy-sign.ts";
import type { BusyWorkerData } from "./signer.ts";

/** Several times the duration of the largest work budget. */
const blockedMsMax = 60_000;
/** A thread that waits for the disk between its steps still uses this share of a CPU. */
const workingShare = 0.01;

const { servers, turns, periodMs } = workerData as BusyWorkerData;
const channel = new EtcdChannel({
  ...servers,
  connect: (url, tls) => new GrpcConnection(url, tls),
});
let liveness: LeadingLiveness | null = null;
let seen = { turn: 0, atMs: performance.now() };
let workedMs = 0;

/** CPU time of all other threads. */
function othersMs(): number {
  const all = process.cpuUsage();
  const own = process.threadCpuUsage();
  return (all.user + all.system - own.user - own.system) / 1000;
}

parentPort?.on("message", (next: LeadingLiveness | null) => {
  liveness = next;
});

setInterval(() => {
  const turn = Atomics.load(turns, 0);
  const nowMs = performance.now();
  const beforeMs = workedMs;
  workedMs = othersMs();
  if (turn !== seen.turn) seen = { turn, atMs: nowMs };
  else if (liveness !== null && nowMs - seen.atMs < blockedMsMax)
    if (workedMs - beforeMs > workingShare * periodMs)
      // After a failure, the channel sends the next signal to another etcd member.
      channel.transact(busySign(liveness), 2 * periodMs).catch(() => {});
}, periodMs);
