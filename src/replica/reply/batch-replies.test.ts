// Goal: a client is told once about its consecutive writes, unless it has deferred reads.

import { expect, test } from "vitest";
import { RespWriter } from "../../resp/writer.ts";
import { set } from "../../state/commands/strings/set.ts";
import type { Client } from "../api/client-api.ts";
import { CommandProbe } from "../counters/latency-probe.ts";
import { PendingBatch } from "../propose/pending-batch.ts";
import { BatchReplies } from "./batch-replies.ts";
import { BlockedClients } from "./blocked-clients.ts";
import { CommandTimer } from "./command-timer.ts";

class Listener implements Client {
  readonly reply = new RespWriter();
  closed = false;
  hasDeferredReads = false;
  readonly reported: number[] = [];

  completed(count: number): void {
    this.reported.push(count);
  }
  readReady(): void {}

  text(): string {
    return this.reply.take().toString("latin1");
  }
}

function sinkFor(clients: readonly (Client | null)[], timed: readonly number[] = []): BatchReplies {
  const probe = new CommandProbe();
  const sink = new BatchReplies(
    { read: () => "answered", noteProgress: () => {}, observers: probe.observers },
    new CommandTimer({ probe, clock: { monotonicMs: () => 0 } }),
    { held: false, publish: () => {}, scriptCalled: () => {}, deliver: () => {} },
    new BlockedClients({ write: () => {} }),
    { blame: () => {} },
  );
  const batch = new PendingBatch();
  batch.clients.push(...clients);
  batch.timed.push(...timed);
  batch.timedCodes.push(...timed.map(() => set.code));
  sink.begin(batch);
  return sink;
}

test("sink: one notice for consecutive writes, unless reads are waiting", () => {
  const one = new Listener();
  const waiting = new Listener();
  waiting.hasDeferredReads = true;
  const clients = [one, one, null, waiting, waiting, one];
  const sink = sinkFor(clients);
  for (const ordinal of clients.keys()) sink.replyFor(ordinal).ok();
  sink.end();
  expect(one.text()).toBe("+OK\r\n".repeat(3));
  expect(one.reported).toEqual([2, 1]);
  expect(waiting.reported).toEqual([1, 1]);
});

test("sink: after a failure, only the commands before it count as completed", () => {
  const one = new Listener();
  const sink = sinkFor([one, one, one, one]);
  for (const ordinal of [0, 1, 2]) sink.replyFor(ordinal).ok();
  expect(sink.abort()).toBe(2);
  expect(one.reported).toEqual([2]);
});
