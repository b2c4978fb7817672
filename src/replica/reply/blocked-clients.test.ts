// Goal: the log decides whether a blocked client is served or its wait ends. The end of a wait is
// proposed again until the log accepts it.
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { endWaitCode } from "../../formats/codec/batch.ts";
import { testClient } from "../../node/testing/harness.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { blpop } from "../../state/commands/lists/blpop.ts";
import { commands } from "../../state/commands/table.ts";
import type { Waiter } from "../../state/machine/waiting/waiter.ts";
import type { Client } from "../api/client-api.ts";
import { BlockedClients } from "./blocked-clients.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

class Bench {
  /** Proposed ends of waits that the log has not accepted yet. */
  readonly proposed: Client[] = [];
  readonly blocked = new BlockedClients({
    write: (client, code) => void (code === endWaitCode && this.proposed.push(client)),
  });
  readonly writer = new RespWriter();
  completed = 0;
  readonly client = testClient(this.writer, () => this.completed++);
  readonly waiter: Waiter;

  constructor(timeoutMs: number) {
    const spec = blpop as CommandSpec;
    this.blocked.submit(this.client, spec, 0, Args.of("q", `${timeoutMs / 1000}`));
    this.waiter = { node: 7n, number: 1 } as Waiter;
    this.blocked.park(this.client, this.waiter);
  }

  get text(): string {
    return this.writer.take().toString("latin1");
  }
}

test("blocked: a timeout longer than a timer of Node.js ends in time", () => {
  const days = 30 * 86_400_000;
  const bench = new Bench(days);
  vi.advanceTimersByTime(days - 1);
  expect(bench.proposed).toHaveLength(0);
  vi.advanceTimersByTime(1);
  expect(bench.proposed).toHaveLength(1);
  bench.blocked.ended(bench.waiter);
  expect([bench.text, bench.completed, bench.blocked.count]).toEqual(["*-1\r\n", 1, 0]);
});

test("blocked: waits of other nodes with the same number are others", () => {
  const bench = new Bench(0);
  const other = { ...bench.waiter, node: 8n };
  bench.blocked.replyTo(other).ok();
  bench.blocked.served(other, null);
  bench.blocked.ended(other);
  expect([bench.text, bench.completed, bench.blocked.count]).toEqual(["", 0, 1]);
});

test("blocked: a refused end is proposed again", () => {
  const bench = new Bench(10);
  vi.advanceTimersByTime(10);
  for (let n = 1; n <= 3; n++) {
    const ending = bench.proposed.at(-1) as Client;
    ending.reply.error("ERR the disk is full");
    ending.completed(1);
    expect([bench.completed, bench.proposed.length]).toEqual([0, n]);
    vi.advanceTimersByTime(1000);
    expect(bench.proposed).toHaveLength(n + 1);
  }
});

test("blocked: a client that is served before the end of its wait gets its element", () => {
  const bench = new Bench(0);
  const results: boolean[] = [];
  expect(bench.blocked.end(bench.client, "error", (ended) => results.push(ended))).toBe(true);
  bench.blocked.replyTo(bench.waiter).bulkText("element");
  bench.blocked.served(bench.waiter, null);
  bench.blocked.ended(bench.waiter);
  bench.proposed[0]?.completed(1);
  expect([bench.text, bench.completed, results]).toEqual(["$7\r\nelement\r\n", 1, [false]]);
  expect(bench.blocked.end(bench.client, "error")).toBe(false);
});

test.each([
  ["blpop a b 10", "a b 7.5"],
  ["blpop a 0", "a 0"],
  ["blmove a b left right 10", "a b left right 7.5"],
  ["blmpop 10 1 a left", "7.5 1 a left"],
  ["bzmpop 10 1 a min count 10", "7.5 1 a min count 10"],
  ["xread count 2 block 10000 streams a 0", "count 2 block 7500 streams a 0"],
  ["xreadgroup group block c block 10000 streams a >", "group block c block 7500 streams a >"],
])("blocked: a handover returns %s with its remaining timeout", (line, expected) => {
  const [name, ...words] = line.split(" ");
  const found = commands.find((one) => one.name === name) as CommandSpec;
  const spec = found.blocking?.spec ?? found;
  const args = Args.of(...words);
  const waiter = { node: 7n, number: 2, spec, args, parsed: spec.parse(args) } as Waiter;
  const bench = new Bench(0);
  const moved = vi.fn();
  const client = { ...bench.client, moved };
  bench.blocked.submit(client, spec, 0, args);
  bench.blocked.moveAll();
  bench.blocked.park(client, waiter);
  expect(bench.proposed).toHaveLength(2);
  vi.advanceTimersByTime(2500);
  bench.blocked.ended(waiter);
  expect([moved.mock.calls[0][1].join(" "), bench.text]).toEqual([expected, ""]);
});
