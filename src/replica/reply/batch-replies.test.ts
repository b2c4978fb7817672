// Goal: SETs applied in bulk are answered like single ones. Each client gets its OKs in order. A
// client with deferred reads is never part of a bulk.

import { expect, test } from "vitest";
import { RespWriter } from "../../resp/writer.ts";
import { set } from "../../state/commands/strings/set.ts";
import type { BulkReplies } from "../../state/machine/ports.ts";
import type { Client } from "../api/engine-api.ts";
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
    { read: () => {}, noteProgress: () => {}, observers: probe.observers },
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

const oks: BulkReplies = { write: (_n, reply) => reply.ok() };

test("sink: each client gets its OKs, and one notice for its consecutive writes", () => {
  const one = new Listener();
  const other = new Listener();
  const gone = new Listener();
  gone.closed = true;
  const sink = sinkFor([one, one, null, other, gone, gone, one]);
  expect(sink.bulkMax(0, 7)).toBe(7);
  sink.replyInBulk(0, 7, oks);
  sink.end();
  expect(one.text()).toBe("+OK\r\n".repeat(3));
  expect(one.reported).toEqual([2, 1]);
  expect(other.text()).toBe("+OK\r\n");
  expect(other.reported).toEqual([1]);
  expect(gone.text()).toBe("");
  expect(gone.reported).toEqual([2]);
});

test("sink: a client with deferred reads and a timed command end the bulk", () => {
  const one = new Listener();
  const waiting = new Listener();
  waiting.hasDeferredReads = true;
  const sink = sinkFor([one, one, waiting, one, one, one, one], [5]);
  expect(sink.bulkMax(0, 7)).toBe(2);
  sink.replyInBulk(0, 2, oks);
  expect(sink.bulkMax(2, 5)).toBe(0);
  sink.replyFor(2).ok();
  expect(waiting.reported).toEqual([]);
  // The client of the last command is notified before the next commands are applied.
  expect(sink.bulkMax(3, 4)).toBe(2);
  expect(waiting.reported).toEqual([1]);
  sink.replyInBulk(3, 2, oks);
  expect(sink.bulkMax(5, 2)).toBe(0);
  sink.replyFor(5).ok();
  expect(sink.bulkMax(6, 1)).toBe(1);
  sink.replyInBulk(6, 1, oks);
  sink.end();
  expect(one.text()).toBe("+OK\r\n".repeat(6));
  expect(one.reported).toEqual([2, 2, 1, 1]);
});

test("sink: after a bulk, a command that could not be applied has no reply yet", () => {
  const one = new Listener();
  const sink = sinkFor([one, one, one, one]);
  sink.replyInBulk(0, 3, oks);
  expect(sink.abort()).toBe(3);
  expect(one.text()).toBe("+OK\r\n".repeat(3));
  expect(one.reported).toEqual([3]);
});
