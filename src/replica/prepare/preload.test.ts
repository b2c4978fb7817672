// Goal: an accepted write has the same result on every replica, whichever records of this one are
// corrupted. A write that does not need the corrupted record is accepted.
// Method: random writes run on two keyspaces. One keeps everything in memory. The other loads the
// needed records before each write, and has other corrupted records each time. Time passes between
// the check of a write and its application.
// @module-tag slow

import { expect, test, vi } from "vitest";
import { longStringCommands } from "../../../test/differential/generate/long-strings.ts";
import { Words } from "../../../test/differential/generate/words.ts";
import { randomCommand } from "../../../test/differential/generator.ts";
import { Choices } from "../../../test/differential/random.ts";
import { StrongroomError } from "../../base/errors.ts";
import { sha1Hex } from "../../platform/process/lua-file.ts";
import { sized } from "../../platform/testing/sized.ts";
import { RespWriter } from "../../resp/writer.ts";
import { Args } from "../../state/commands/args.ts";
import { type CommandContext, type CommandSpec, isWrite } from "../../state/commands/command.ts";
import { runCommand } from "../../state/commands/dispatch.ts";
import { arityFits } from "../../state/commands/errors.ts";
import { blmove } from "../../state/commands/lists/blmove.ts";
import { rpush } from "../../state/commands/lists/rpush.ts";
import { payloadOf } from "../../state/commands/rdb/dumping.ts";
import { stringPayload } from "../../state/commands/rdb/payload.ts";
import { commandNamed } from "../../state/commands/table.ts";
import { ResidentSubject } from "../../state/commands/testing/resident.ts";
import { Budget, budgetMax, bytePrice } from "../../state/keyspace/budget.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import { MemoryLimits, widestLimits } from "../../state/keyspace/memory-limits.ts";
import { switchMode } from "../../state/keyspace/testing/mode.ts";
import { ScriptRuntime } from "../../state/lua/runtime.ts";
import { discardReply } from "../../state/machine/discard.ts";
import { ScriptPermissions } from "../../state/machine/script-permissions.ts";
import { WaitingQueue } from "../../state/machine/waiting/queue.ts";
import type { WaitingSpec } from "../../state/machine/waiting/waiter.ts";
import { ChangeEstimate } from "../propose/change-estimate.ts";
import { ReadCommands } from "../read/read-commands.ts";
import { openScripts } from "../scripts.ts";
import { WritePreloader } from "./preload.ts";

const writeCount = 10_000;
/** Milliseconds before a write is checked, and until it is applied. */
const pauses = [0, 0, 0, 0, 1, 500, 10_000];
const delays = [0, 0, 0, 0, 1, 500, 999, 60_000];
const payload = stringPayload(Buffer.from("v"));

/** Writes that delete a few keys, and writes that let these keys expire soon. */
function deletion(choices: Choices, nowMs: number): (string | Buffer)[] {
  const key = choices.of(["a", "b", "c"]);
  const seconds = Math.ceil(nowMs / 1000) + choices.of([0, 1, 2, 3, 60, 61]);
  const ms = `${seconds * 1000 - choices.of([0, 1, 500, 999])}`;
  return choices.of([
    ["del", key],
    ["unlink", key, "d"],
    ["bitop", "or", key, "none"],
    ["sort", "none", "store", key],
    ["set", key, "v", "pxat", ms],
    ["set", key, "v", "exat", `${seconds}`],
    ["restore", key, ms, payload, "replace", "absttl"],
    ["pexpireat", key, ms],
  ]);
}

function contextsOf({ keyspace }: ResidentSubject): CommandContext[] {
  const numbers = Array.from({ length: keyspace.databaseCount }, (_, n) => n);
  return numbers.map((n) => ({ keyspace, db: keyspace.database(n) }));
}

/** All keys of all databases, with their values and metadata. */
function contents({ keyspace }: ResidentSubject): string[] {
  const rows: string[] = [];
  for (let number = 0; number < keyspace.databaseCount; number++) {
    const db = keyspace.database(number);
    for (const key of keyspace.directory.scan(number, 0n, 10_000).keys) {
      const value = payloadOf(db, key, db.typeOf(key))?.toString("latin1");
      const more = [db.expireAt(key), db.encoding(key), JSON.stringify(db.modified(key))];
      rows.push([number, key, value, ...more].join("\0"));
    }
  }
  return rows;
}

const changeEstimate = new ChangeEstimate();
const noSwaps = {
  swapping: 0,
  writes: 0,
  written: 0,
  changeEstimate,
  markSwap() {},
  expect() {},
  keepPages() {},
};

class Replicas {
  readonly choices: Choices;
  nowMs = 1_700_000_000_000;
  readonly whole = new ResidentSubject(this.nowMs);
  readonly corrupted = new ResidentSubject(this.nowMs);
  private readonly contexts = [contextsOf(this.whole), contextsOf(this.corrupted)];
  private readonly pending = { ...noSwaps };
  private readonly needed: WritePreloader;
  refused = 0;
  /** Number of accepted writes although one of their keys was corrupted. */
  past = 0;

  constructor(seed: number) {
    this.choices = new Choices(seed);
    const { keyspace } = this.corrupted;
    const contexts = this.contexts[1];
    this.needed = new WritePreloader(
      keyspace,
      contexts,
      this.pending,
      new WaitingQueue(keyspace),
      openScripts(),
    );
  }

  /** @param share - One in so many records is corrupted. */
  write(spec: CommandSpec, args: Args, text: string, share = 2): void {
    const { choices, corrupted, whole } = this;
    this.pending.written++;
    corrupted.unload();
    const { shelf } = corrupted;
    this.nowMs += choices.of(pauses);
    shelf.corrupted.clear();
    for (const name of shelf.records.keys()) if (choices.once(share)) shelf.corrupted.add(name);
    if (!this.admits(spec, args)) {
      this.refused++;
      return;
    }
    if (shelf.corrupted.has(`1:${args.count > 0 ? args.text(0) : ""}`)) this.past++;
    this.nowMs += choices.of(delays);
    if (choices.once(2)) corrupted.resident.evictAll();
    const replies = [whole, corrupted].map((subject, n) => {
      subject.nextEntry();
      switchMode(subject.keyspace, "apply", this.nowMs);
      const writer = new RespWriter();
      runCommand(spec, this.contexts[n]?.[0], args, writer);
      return writer.take().toString("latin1");
    });
    expect(replies[1], text).toBe(replies[0]);
  }

  private admits(spec: CommandSpec, args: Args): boolean {
    try {
      this.needed.load(spec, spec.parse(args), 0, args, this.nowMs);
    } catch (error) {
      if (!(error instanceof CommandError)) throw error;
      // Wrong arguments get the same reply on every replica.
      return !error.message.startsWith("ERR [");
    }
    return true;
  }
}

test("preload: a write to a long string needs only the chunks that it uses", () => {
  const replicas = new Replicas(1);
  const { choices } = replicas;
  for (let left = sized(400, 10_000); left > 0; left--) {
    const [name, ...words] = choices.of(longStringCommands)(new Words(choices));
    const spec = commandNamed(name as string) as CommandSpec;
    if (isWrite(spec)) replicas.write(spec, Args.of(...words), spec.name, 6);
  }
  expect(replicas.refused).toBeGreaterThan(20);
});

test("preload: with all records in memory, the sizes of large keys replace the dry run", {
  tags: "slow",
}, () => {
  const subject = new ResidentSubject();
  const { keyspace, resident } = subject;
  const set = keyspace.database(0).set(Buffer.from("set"));
  for (let n = 0; n < 40_000; n++) set.add(Buffer.from(`member:${n}`));
  const spec = commandNamed("zunionstore") as CommandSpec;
  const args = Args.of("new", "1", "set");
  const load = (holds: "all" | "some", bytesMax = 512 << 20) => {
    const estimate = { bytes: 0, units: 0 };
    const pending = {
      ...noSwaps,
      expect: (bytes: number, units: number) => void Object.assign(estimate, { bytes, units }),
    };
    const queue = new WaitingQueue(keyspace);
    const limits = {
      workBudget: budgetMax,
      memory: Object.assign(new MemoryLimits(512 << 20), { requestChangeMax: bytesMax }),
    };
    const needed = new WritePreloader(
      keyspace,
      contextsOf(subject),
      pending,
      queue,
      openScripts(),
      limits,
    );
    resident.holds = holds;
    const visits = vi.spyOn(Budget.prototype, "charge");
    try {
      needed.load(spec, spec.parse(args), 0, args, 1);
      return { ...estimate, visits: visits.mock.calls.length };
    } finally {
      visits.mockRestore();
    }
  };
  const exact = load("some");
  const brief = load("all");
  expect(brief.visits).toBeLessThan(exact.visits / 4);
  expect(brief.bytes).toBeGreaterThanOrEqual(exact.bytes);
  expect(brief.units).toBeGreaterThanOrEqual(exact.units);
  expect(() => load("all", exact.bytes / 2)).toThrow("COMMAND_CHANGES_TOO_MUCH");
});

test("preload: a push needs the destination of a client that waits in BLMOVE", () => {
  const subject = new ResidentSubject();
  const { keyspace, shelf } = subject;
  keyspace.database(0).setString(Buffer.from("two"), Buffer.from("v"));
  subject.unload();
  shelf.corrupted.add("1:two");
  const queue = new WaitingQueue(keyspace);
  const needed = new WritePreloader(keyspace, contextsOf(subject), noSwaps, queue, openScripts());
  const args = Args.of("one", "element");
  const load = () => needed.load(rpush as CommandSpec, rpush.parse(args), 0, args, 1);
  load();
  const spec = blmove as WaitingSpec;
  const wait = { node: 1n, number: 1, index: 1, ordinal: 0, database: 0, spec };
  const move = Args.of("one", "two", "LEFT", "LEFT", "0");
  queue.add({ ...wait, args: move, parsed: spec.parse(move) });
  expect(load).toThrow("NODE_RECORD_NEEDED");
});

test("preload: pushes load the destinations of the clients that they serve, and few more", () => {
  const subject = new ResidentSubject();
  const { keyspace, shelf } = subject;
  const queue = new WaitingQueue(keyspace);
  const spec = blmove as WaitingSpec;
  for (let number = 0; number < 100; number++) {
    const args = Args.of("jobs", `to${number}`, "LEFT", "LEFT", "0");
    const place = { node: 1n, number, index: 1, ordinal: number, database: 0 };
    queue.add({ ...place, spec, args, parsed: spec.parse(args) });
  }
  const pending = { ...noSwaps };
  const needed = new WritePreloader(keyspace, contextsOf(subject), pending, queue, openScripts());
  const load = vi.spyOn(shelf, "load");
  const args = Args.of("jobs", "a", "b", "c", "d", "e");
  for (; pending.writes < 4; pending.writes++, pending.written++)
    needed.load(rpush as CommandSpec, rpush.parse(args), 0, args, 1);
  const names = load.mock.calls.map(([, key, start, end]) => key.toString("latin1", start, end));
  const targets = names.filter((name) => name.startsWith("to"));
  expect(targets).toEqual(Array.from({ length: 27 }, (_, n) => `to${n}`));
});

test("preload: an entry loads what the group of a waiting consumer needs", () => {
  const subject = new ResidentSubject();
  const { keyspace, shelf } = subject;
  const context = { keyspace, db: keyspace.database(0) };
  const run = (name: string, ...words: string[]): void => {
    subject.nextEntry();
    runCommand(commandNamed(name) as CommandSpec, context, Args.of(...words), discardReply);
  };
  for (let n = 0; n < 300; n++) run("xadd", "s", "*", "field", "value");
  for (const group of ["a", "b", "c", "d"]) {
    run("xgroup", "create", "s", group, "0");
    run("xreadgroup", "group", group, "me", "streams", "s", ">");
  }
  const queue = new WaitingQueue(keyspace);
  const spec = commandNamed("xreadgroup")?.blocking?.spec as WaitingSpec;
  const read = Args.of("group", "b", "me", "block", "0", "streams", "s", ">");
  const parsed = spec.parse(read);
  const wait = { node: 1n, number: 1, index: 1, ordinal: 0, database: 0, spec };
  queue.add({ ...wait, args: read, parsed });
  subject.unload();
  const needed = new WritePreloader(keyspace, contextsOf(subject), noSwaps, queue, openScripts());
  const xadd = commandNamed("xadd") as CommandSpec;
  const args = Args.of("s", "*", "field", "value");
  needed.load(xadd, xadd.parse(args), 0, args, keyspace.nowMs);
  const { loads } = shelf;
  run("xadd", "s", "*", "field", "value");
  expect(spec.waits.begin?.(context, parsed, discardReply)).toBe(true);
  expect(shelf.loads).toBe(loads);
});

test("preload: an expired key is deleted without its record, except for one second", () => {
  const expireAt = 1_700_000_002_500;
  const key = Buffer.from("a");
  for (const [nowMs, deleted] of [
    [1_700_000_001_999, false],
    [1_700_000_002_000, false],
    [1_700_000_002_001, null],
    [1_700_000_002_999, null],
    [1_700_000_003_000, true],
  ] as const) {
    const subjects = [true, false].map((corrupted) => {
      const subject = new ResidentSubject();
      const database = subject.keyspace.database(0);
      database.setString(key, Buffer.from("v"), { expireAt });
      subject.unload();
      if (corrupted) subject.shelf.corrupted.add("1:a");
      subject.nextEntry();
      switchMode(subject.keyspace, "apply", nowMs);
      return subject;
    });
    const expired = subjects.map(
      ({ keyspace }) =>
        () =>
          keyspace.database(0).expire(key, 0, 1),
    );
    if (deleted === null) {
      expect(expired[0]).toThrow(/STORE_RECORD_DAMAGED/);
      continue;
    }
    expect([expired[0]?.(), expired[1]?.()], `${nowMs}`).toEqual([deleted, deleted]);
    if (!deleted) continue;
    const [one, other] = subjects.map((subject) => {
      const watched = subject.keyspace.database(0).modified(key);
      subject.unload();
      subject.shelf.corrupted.clear();
      return [watched, subject.keyspace.database(0).getString(key), contents(subject)];
    });
    expect(one).toEqual(other);
    expect(one?.[1]).toBeNull();
  }
});

test.each(sized([1], [1, 2, 3]))(
  "preload: replicas agree whichever records are corrupted, seed %i",
  { tags: "slow" },
  (seed) => {
    const replicas = new Replicas(seed);
    for (let n = 0; n < writeCount; n++) {
      const { choices, nowMs } = replicas;
      const words = choices.once(2) ? deletion(choices, nowMs) : randomCommand(choices);
      const [name, ...rest] = words.map((word) => Buffer.from(word)) as [Buffer, ...Buffer[]];
      const spec = commandNamed(name.toString("latin1")) as CommandSpec;
      if (!isWrite(spec) || !arityFits(spec.arity, rest.length)) continue;
      replicas.write(spec, Args.of(...rest), `${n}: ${[name, ...rest].join(" ")}`);
    }
    replicas.corrupted.shelf.corrupted.clear();
    expect(contents(replicas.corrupted)).toEqual(contents(replicas.whole));
    expect(replicas.refused).toBeGreaterThan(100);
    expect(replicas.past).toBeGreaterThan(100);
  },
);

test("preload: without a working interpreter, no script reaches the log", () => {
  const { keyspace } = new ResidentSubject();
  const scripts = new ScriptRuntime(() => {
    throw new StrongroomError("SCRIPT_ENGINE_DAMAGED");
  }, sha1Hex);
  const permissions = new ScriptPermissions(keyspace);
  const contexts: CommandContext[] = [];
  const inner = new ReadCommands(scripts, permissions, contexts);
  contexts.push({ keyspace, db: keyspace.database(0), inner });
  const needed = new WritePreloader(
    keyspace,
    contexts,
    noSwaps,
    new WaitingQueue(keyspace),
    scripts,
  );
  for (const [name, source] of [
    ["eval", "return 1"],
    ["script|load", "return 1"],
    ["function|load", "#!lua name=x\n"],
    ["function|restore", ""],
  ] as const) {
    const args = name === "eval" ? Args.of(source, "0") : Args.of(source);
    const [container = ""] = name.split("|");
    const outer = commandNamed(container) as CommandSpec;
    const spec = outer.subcommands?.find((each) => each.name === name) ?? outer;
    const load = () => needed.load(spec, spec.parse(args), 0, args, 1);
    expect(load, name).toThrow("SCRIPT_ENGINE_DAMAGED");
  }
});

/** Prepares a transaction while all records are in memory. */
function prepareResident(lines: readonly string[], workBudget = budgetMax) {
  const subject = new ResidentSubject();
  const { keyspace, resident } = subject;
  resident.holds = "all";
  const pending = { ...noSwaps, expect: vi.fn(), keepPages: vi.fn() };
  const queue = new WaitingQueue(keyspace);
  const limits = { workBudget, memory: widestLimits };
  const needed = new WritePreloader(
    keyspace,
    contextsOf(subject),
    pending,
    queue,
    openScripts(),
    limits,
  );
  const lookup = vi.spyOn(resident, "lookup");
  const commands = lines.map((line) => {
    const [name, ...words] = line.split(" ");
    const spec = commandNamed(name) as CommandSpec;
    return { spec, db: 0, args: Args.of(...words), local: null };
  });
  needed.loadMany(commands, [], 1);
  return { pending, lookups: lookup.mock.calls.length };
}

test("preload: a transaction of short writes needs no lookups, but keeps and counts pages", () => {
  const { pending, lookups } = prepareResident(["incr n", `sadd s${" member".repeat(50)}`]);
  expect(lookups).toBe(0);
  expect(pending.keepPages).toHaveBeenCalled();
  expect(pending.expect.mock.calls[0][0]).toBeGreaterThan(50 * bytePrice.scattered);
});

test("preload: a transaction that a limit could stop is examined, even if all is in memory", () => {
  for (const line of ["lpop list 1000", "xadd s maxlen ~ 5 * f v", "copy a b"])
    expect(prepareResident(["incr n", line]).lookups, line).toBeGreaterThan(0);
  expect(() => prepareResident(Array(500).fill("incr n"), 100_000)).toThrow("REQUEST_TOO_LONG");
});
