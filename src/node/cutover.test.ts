// Goal: plaintext batches that land in the log behind another node's log cutover are sealed and
// proposed again in order. Each is applied once and answered once.
// Method: the real proposer and the real admission check run over a log that the test completes by
// hand.

import { expect, test } from "vitest";
import { advance, classify } from "../control/admit.ts";
import { Cluster, nodeB, sessionOf } from "../control/testing/cluster.ts";
import { noLogDigest } from "../formats/codec/log-entry.ts";
import type { Client } from "../replica/api/engine-api.ts";
import { CommandProbe } from "../replica/counters/latency-probe.ts";
import { Proposer } from "../replica/propose/proposer.ts";
import { Args } from "../state/commands/args.ts";
import { set } from "../state/commands/strings/set.ts";
import { widestLimits } from "../state/keyspace/memory-limits.ts";
import type { AppendDone, ReplicatedLog } from "../storage/log/log.ts";

interface World {
  readonly cluster: Cluster;
  readonly proposer: Proposer;
  readonly appended: AppendDone[];
  /** Value, seq and key of each entry, and its outcome. */
  readonly outcomes: string[];
  write(value: string): void;
  /** Completes the oldest pending append, at the index after the cluster's last entry. */
  durable(): void;
}

/** Node A proposes under log key 2. The log is unencrypted until a cutover is applied. */
function world(): World {
  const cluster = new Cluster();
  const { state } = cluster;
  cluster.bootstrap();
  cluster.register(2, nodeB, 1, 3);
  cluster.change({ kind: "enable-storage" }, 3);
  const turns: (() => void)[] = [];
  const appended: AppendDone[] = [];
  const outcomes: string[] = [];
  const log = { append: (_: Uint8Array, done: AppendDone) => void appended.push(done) };
  const proposer: Proposer = new Proposer({
    settings: { workBudget: 2 ** 31 - 1, memory: widestLimits },
    log: log as unknown as ReplicatedLog,
    clock: { nowMs: () => 1, monotonicMs: () => 1, sinceBootMs: () => 1 },
    sealer: {
      session: sessionOf(1),
      previous: noLogDigest,
      restart: () => state.sessions.get(sessionOf(1))?.lastSeq ?? 0,
      seal: (batch) => {
        batch.keyId = state.logCutover === 0 ? 0 : 2;
        return batch.payload();
      },
    },
    defer: (run) => void turns.push(run),
    applier: {
      settling: false,
      entered: () => {},
      failed: (_, error) => void outcomes.push(error.message),
      committed: (batch, index) => {
        const admission = classify(state, batch, index);
        const value = batch.payload().subarray(-2).toString();
        const what = `${value} seq ${batch.seq} key ${batch.keyId}`;
        if (admission === "apply") {
          advance(state, batch);
          outcomes.push(`${what}: applied`);
        } else if (proposer.retry(batch, admission)) outcomes.push(`${what}: again`);
        else outcomes.push(`${what}: ${admission}`);
        proposer.release(batch);
      },
    },
    machine: { timeMs: 0 },
    flusher: { backpressure: false },
    probe: new CommandProbe(),
  });
  proposer.restart();
  return {
    cluster,
    proposer,
    appended,
    outcomes,
    write(value) {
      proposer.write(null as unknown as Client, set.code, 0, Args.of("k", value));
      for (const run of turns.splice(0)) run();
    },
    durable() {
      appended.shift()?.(null, ++cluster.index as never);
    },
  };
}

test("cutover: plaintext batches behind it are sealed and proposed again in order", () => {
  const { cluster, proposer, appended, outcomes, write, durable } = world();
  write("v1");
  durable();
  write("v2");
  write("v3");
  write("v4");
  expect(appended).toHaveLength(2);
  cluster.change({ kind: "enable-log" }, 3);
  durable();
  durable();
  // All earlier appends have completed: the proposer now retries both batches, then sends v4.
  while (appended.length > 0) durable();
  expect(outcomes).toEqual([
    "v1 seq 1 key 0: applied",
    "v2 seq 2 key 0: again",
    "v3 seq 3 key 0: again",
    "v2 seq 2 key 2: applied",
    "v3 seq 3 key 2: applied",
    "v4 seq 4 key 2: applied",
  ]);
  expect(proposer.bytes).toBe(0);
});

test("cutover: a sealed batch behind a rejected plaintext batch is retried after it", () => {
  const { cluster, appended, outcomes, write, durable } = world();
  write("v1");
  cluster.change({ kind: "enable-log" }, 3);
  write("v2");
  while (appended.length > 0) durable();
  expect(outcomes).toEqual([
    "v1 seq 1 key 0: again",
    "v2 seq 2 key 2: again",
    "v1 seq 1 key 2: applied",
    "v2 seq 2 key 2: applied",
  ]);
});

test("cutover: a stop refuses batches that wait for a retry, like unproposed ones", () => {
  const { cluster, proposer, appended, outcomes, write, durable } = world();
  write("v1");
  cluster.change({ kind: "enable-log" }, 3);
  proposer.refuse(new Error("stopping"));
  durable();
  expect(outcomes).toEqual(["v1 seq 1 key 0: again", "stopping"]);
  expect(appended).toEqual([]);
  expect(proposer.bytes).toBe(0);
});
