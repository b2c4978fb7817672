// Goal: one command can read a collection that is larger than memory, and a write that would change
// too many pages is refused before it is proposed. Ordinary writes are not refused.
// Method: collections of some hundred pages, with limits that are smaller than these.
// @module-tag slow

import { expect, test } from "vitest";
import { sized } from "../../platform/testing/sized.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandContext, CommandSpec } from "../../state/commands/command.ts";
import { runCommand } from "../../state/commands/dispatch.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { ResidentSubject } from "../../state/commands/testing/resident.ts";
import { budgetMax } from "../../state/keyspace/budget.ts";
import { MemoryLimits } from "../../state/keyspace/memory-limits.ts";
import { WaitingQueue } from "../../state/machine/waiting/queue.ts";
import { WritePreloader } from "../prepare/preload.ts";
import { openScripts } from "../scripts.ts";
import { ChangeEstimate } from "./change-estimate.ts";

const count = 20_000;
const members = Array.from({ length: count }, (_, n) => `member-number-${n}`);
const scored = members.flatMap((member, n) => [String(n), member]);

class Large extends ResidentSubject {
  private readonly context: CommandContext;

  constructor() {
    super();
    this.context = { keyspace: this.keyspace, db: this.keyspace.database(0) };
    this.run("rpush list", members);
    this.run("rpush long", Array(1000).fill("v".repeat(1000)));
    this.run("sadd set", members);
    this.run("sadd other", members);
    this.run("hset hash", scored);
    this.run("zadd sorted", scored);
    this.unload();
  }

  private call(line: string, more: string[]): [CommandSpec, Args] {
    const [name, ...words] = line.split(" ");
    return [commandNamed(name as string) as CommandSpec, Args.of(...words, ...more)];
  }

  /** Runs a command as part of the current log entry. */
  runNext(line: string, more: string[] = []): string {
    const [spec, args] = this.call(line, more);
    const writer = new RespWriter();
    runCommand(spec, this.context, args, writer);
    return writer.take().toString("latin1");
  }

  run(line: string, more: string[] = []): string {
    this.nextEntry();
    this.resident.budget.reset();
    return this.runNext(line, more);
  }

  /** @returns the estimated change of a write. */
  prepare(bytesMax: number, line: string, more: string[] = []): number {
    const { keyspace } = this;
    const changeEstimate = new ChangeEstimate();
    const pending = {
      swapping: 0,
      writes: 0,
      written: 0,
      changeEstimate,
      markSwap() {},
      keepPages() {},
      expect(bytes: number) {
        changeEstimate.bytes += bytes;
      },
    };
    const queue = new WaitingQueue(keyspace);
    const limits = {
      workBudget: budgetMax,
      memory: Object.assign(new MemoryLimits(512 << 20), { requestChangeMax: bytesMax }),
    };
    const needed = new WritePreloader(
      keyspace,
      [this.context],
      pending,
      queue,
      openScripts(),
      limits,
    );
    const [spec, args] = this.call(line, more);
    needed.load(spec, spec.parse(args), 0, args, keyspace.nowMs);
    return changeEstimate.bytes;
  }
}

const roomy = new Large();
const full = new Large();
full.resident.pages.keptBytesMax = 0;

test.each([
  "lpos list absent",
  "lrange long 0 -1",
  "hgetall hash",
  "sintercard 2 set other",
  "zrange sorted 0 -1 withscores",
  "sort list alpha desc limit 0 3",
  "lrem list 0 member-number-19000",
  "linsert list before member-number-19001 new",
  "ltrim list 10 20",
])("large: %s needs little memory when the cache is full", (line) => {
  for (const subject of [roomy, full]) subject.unload();
  const emptyBytes = full.resident.bytes;
  if (/^l(rem|insert|trim)/.test(line)) full.prepare(1 << 30, line);
  expect(full.run(line)).toBe(roomy.run(line));
  expect(full.resident.bytes - emptyBytes).toBeLessThan(100_000);
});

test("large: a copy has the elements of its source, and pages of its own", () => {
  const reads = { long: "lrange KEY 0 -1", hash: "hgetall KEY", sorted: "zrange KEY 0 -1" };
  for (const [key, read] of Object.entries(reads)) {
    full.unload();
    const elements = full.run(read.replace("KEY", key));
    expect(full.run(`copy ${key} twin replace`)).toBe(":1\r\n");
    full.run(key === "long" ? "lset long 5 x" : key === "hash" ? "hdel hash 5" : "zpopmin sorted");
    full.unload();
    expect(full.run(read.replace("KEY", "twin"))).toBe(elements);
    expect(full.run(read.replace("KEY", key))).not.toBe(elements);
  }
  expect(full.run("zscore twin member-number-77")).toBe("$2\r\n77\r\n");
});

test("large: a write that changes too many pages is refused before it is proposed", {
  tags: "slow",
}, () => {
  const subject = new Large();
  const bytesMax = 200_000;
  const refused = ["copy hash twin", "zremrangebyrank sorted 0 999", "sunionstore all set other"];
  for (const line of refused)
    expect(() => subject.prepare(bytesMax, line), line).toThrow("COMMAND_CHANGES_TOO_MUCH");
  expect(() => subject.prepare(bytesMax, "srem set", members.slice(0, 999))).toThrow("TOO_MUCH");
  expect(subject.prepare(bytesMax, "zremrangebyrank sorted 0 49")).toBeGreaterThan(100_000);
  const accepted = [
    "ltrim list 0 0",
    "del sorted",
    "rename hash new",
    "zrangestore set sorted 0 999",
  ];
  for (const line of accepted) expect(subject.prepare(bytesMax, line), line).toBeLessThan(bytesMax);
  subject.unload();
  expect(subject.prepare(3 * bytesMax, "rpush list", members)).toBeGreaterThan(0);
});

test("large: a range of a sorted set counts the pages of one tree, and all of it nothing", {
  tags: "slow",
}, () => {
  const subject = new Large();
  const all = subject.prepare(1 << 30, "copy sorted twin");
  const most = subject.prepare(1 << 30, "zremrangebyrank sorted 0 14999");
  expect(most / all).toBeGreaterThan(0.5);
  expect(most / all).toBeLessThan(0.55);
  expect(subject.prepare(1 << 30, "zremrangebyrank sorted 0 -1")).toBeLessThan(1000);
  subject.run("zremrangebyrank sorted 0 14999");
  expect(Math.abs(subject.resident.budget.changed - most)).toBeLessThan(1000);
  expect(subject.run("zremrangebyscore sorted -inf +inf")).toBe(":5000\r\n");
  expect(subject.run("ltrim list 1 0")).toBe("+OK\r\n");
  expect(subject.run("rpush list again")).toBe(":1\r\n");
  expect(subject.run("exists sorted")).toBe(":0\r\n");
});

test("large: the changes of one entry count at most the size of their collection", {
  tags: "slow",
}, () => {
  const subject = new Large();
  for (const line of ["rpush list new", "hset hash KEY new", "zadd sorted 0 KEY"]) {
    subject.run("exists list");
    for (const member of sized(members.slice(0, 4000), members))
      subject.runNext(line.replace("KEY", member));
    expect(subject.resident.budget.changed, line).toBeLessThan(count * 200);
  }
});
