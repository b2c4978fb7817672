// Goal: clients are answered in order, even if a batch fails on its way to the log.

import { expect, test } from "vitest";
import { noLogDigest } from "../../formats/codec/log-entry.ts";
import { Args } from "../../state/commands/args.ts";
import { set } from "../../state/commands/strings/set.ts";
import { widestLimits } from "../../state/keyspace/memory-limits.ts";
import type { AppendDone, ReplicatedLog } from "../../storage/log/log.ts";
import type { Client } from "../api/client-api.ts";
import { CommandProbe } from "../counters/latency-probe.ts";
import { Proposer } from "./proposer.ts";

test("proposer: a batch that cannot be sealed is answered after the earlier one", () => {
  const events: string[] = [];
  const turns: (() => void)[] = [];
  const appended: AppendDone[] = [];
  let sealing = 0;
  const log = { append: (_: Uint8Array, done: AppendDone) => void appended.push(done) };
  const proposer: Proposer = new Proposer({
    settings: { workBudget: 2 ** 31 - 1, memory: widestLimits },
    log: log as unknown as ReplicatedLog,
    clock: { nowMs: () => 1, monotonicMs: () => 1, sinceBootMs: () => 1 },
    sealer: {
      session: 1n,
      previous: noLogDigest,
      restart: () => 0,
      seal: (batch) => {
        if (++sealing === 2) throw new Error("sealed out");
        return batch.payload();
      },
    },
    defer: (run) => void turns.push(run),
    applier: {
      settling: false,
      entered: () => {},
      committed: (batch, index) => {
        events.push(`durable ${index}`);
        proposer.release(batch);
      },
      failed: (_, error) => void events.push(error.message),
    },
    machine: { timeMs: 0 },
    flusher: { backpressure: false },
    probe: new CommandProbe(),
  });
  proposer.restart();
  for (let n = 0; n < 3; n++) {
    proposer.write(null as unknown as Client, set.code, 0, Args.of("k", String(n)));
    for (const run of turns.splice(0)) run();
  }
  expect(events).toEqual([]);
  appended[0]?.(null, 1 as never);
  expect(events).toEqual(["durable 1", "sealed out"]);
  appended[1]?.(null, 2 as never);
  expect(events).toEqual(["durable 1", "sealed out", "durable 2"]);
});
