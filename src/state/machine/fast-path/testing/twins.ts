/**
 * For tests and the fuzzer: two state machines, one with the addon and one without, which get the
 * same commands. They must agree on replies, events, charges, and every byte of every entry.
 * @module
 */

import { deepStrictEqual, ok } from "node:assert";
import { writeBatch } from "../../../../formats/codec/testing/batches.ts";
import { chooser } from "../../../../platform/testing/chooser.ts";
import { RespParser } from "../../../../resp/parser.ts";
import { RespWriter } from "../../../../resp/writer.ts";
import { Args } from "../../../commands/args.ts";
import type { CommandSpec } from "../../../commands/command.ts";
import { runCommand } from "../../../commands/dispatch.ts";
import { commandNamed } from "../../../commands/table.ts";
import { defaultPolicy } from "../../../keyspace/resident/access.ts";
import { type EntryTable, flag, pageBit } from "../../../keyspace/resident/entries.ts";
import type { EntriesNative } from "../../../keyspace/resident/ports.ts";
import { switchMode } from "../../../keyspace/testing/mode.ts";
import { command, Rig } from "../../testing/rig.ts";
import { fastCommands } from "../commands.ts";
import type { FastPath } from "../fast-path.ts";
import { ShortCommands, type Words } from "./short-commands.ts";

const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");

export const respOf = (words: Words): string =>
  `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;

/** Everything about the entries but their places in memory, by their keys. */
function contentsOf(entries: EntryTable, ids: Iterable<number>): Map<string, string> {
  const found = new Map<string, string>();
  for (const id of ids) {
    const flags = entries.flags(id) & ~flag.used;
    if (flags === 0) continue;
    const buffer = entries.buffer(id);
    const at = entries.valueAt(id);
    const key = buffer.toString("latin1", entries.keyAt(id), at);
    const value = buffer.toString("latin1", at, at + entries.valueLength(id));
    const position = `${entries.index(id)}.${entries.ordinal(id)}`;
    const fields = `${flags} ${position} ${entries.expireAt(id)} ${entries.access(id)}`;
    found.set(`${entries.keyspace(id)} ${key}`, `${fields} ${value}`);
  }
  return found;
}

class Twin extends Rig {
  /** Events, changed keys and charges since the last entry began. */
  private readonly notes: string[] = [];

  observe(classes: string, seesChanges: boolean): void {
    const { databases, resident, notes } = this;
    const note = (text: string): void => {
      const line = `${this.sink.calls.findLast((call) => call.startsWith("before"))}: ${text}`;
      if (!notes.includes(line)) notes.push(line);
    };
    databases.listener =
      classes === ""
        ? null
        : {
            wants: (type) => classes.includes(type),
            keyEvent: (type, event, database, key) => {
              if (classes.includes(type)) note(`${event} ${database} ${key.toHex()}`);
            },
          };
    const changed = (keyspace: number, buffer: Buffer, start: number, end: number): void => {
      if (keyspace < pageBit)
        this.changed.add(`${keyspace} ${buffer.toString("latin1", start, end)}`);
    };
    if (seesChanges) resident.changeObservers.add({ changed, allChanged: () => {} });
    this.machine.budget.measured = (units) => note(`${units} units`);
  }

  private readonly changed = new Set<string>();

  /** Applies a batch. @returns all that must be equal afterwards. */
  outcome(...batch: Parameters<Rig["batch"]>): unknown {
    const { entries, deletions, dirty, dirtyBytes } = this.resident;
    const before = dirtyBytes;
    const replies = this.batch(...batch);
    const changed = [...this.changed].sort();
    this.changed.clear();
    const { used, changedBytes } = this.machine.budget;
    const isCurrent = (id: number): boolean => entries.index(id) === this.machine.appliedIndex;
    return {
      replies,
      notes: this.notes.splice(0),
      changed,
      charges: [used, changedBytes],
      dirty: [dirty.view.length, this.resident.dirtyBytes - before],
      deletions: Buffer.from(deletions.buckets.buffer).toString("latin1"),
      entries: contentsOf(entries, dirty.view.filter(isCurrent)),
    };
  }

  /** Runs a read in TypeScript, as the engine does. */
  read(database: number, [name, ...rest]: Words, writer: RespWriter): void {
    const spec = commandNamed(name) as CommandSpec;
    runCommand(spec, this.machine.contexts[database], Args.from(rest.map(bytesOf)), writer);
  }

  get contents(): unknown {
    const { entries } = this.resident;
    const ids = Array.from({ length: entries.top }, (_, n) => n + 1);
    return [contentsOf(entries, ids), this.databases.hits, this.databases.misses];
  }
}

export class Twins {
  /** Number of calls that the addon has completed, by command. */
  readonly completed = new Map<string, number>();
  private readonly random: ShortCommands;
  private readonly plain = new Twin(1);
  private readonly fast: Twin;
  private readonly path: FastPath;
  private readonly evicts: boolean;
  private nowMs = 10_000;
  private waiters = 0;

  constructor(seed: number, native: EntriesNative) {
    const random = new ShortCommands(chooser(seed));
    this.random = random;
    this.fast = new Twin(1, native);
    this.path = this.fast.machine.fastPath as FastPath;
    this.evicts = random.once(3);
    const classes = random.of(["", "", "g$lshzt", "g$lshztxnm"]);
    const seesChanges = random.once(3);
    // With this factor every access counts, so no random numbers are involved.
    const policy = { ...defaultPolicy, counts: random.once(3), logFactor: 0 };
    const limits = Array.from({ length: random.of([0, 0, 6]) }, () => random.limit());
    const budget = random.of([2_000_000, 2_000_000, 2_000_000, 30_000]);
    for (const twin of [this.plain, this.fast]) {
      twin.budget = budget;
      twin.resident.holds = "all";
      twin.databases.accesses.policy = policy;
      twin.observe(classes, seesChanges);
      for (const limit of limits) twin.databases.limits.set(...limit);
    }
    this.countWrites();
  }

  private count(name: string): void {
    this.completed.set(name, (this.completed.get(name) ?? 0) + 1);
  }

  private countWrites(): void {
    const { path } = this;
    const write = path.write.bind(path);
    path.write = (n, reply) => {
      this.count(path.commandAt(n).spec.name);
      write(n, reply);
    };
  }

  /** @throws AssertionError at the first difference. */
  run(entries: number): void {
    for (let n = 0; n < entries; n++) {
      this.nowMs += this.random.of([0, 1, 1, 3, 900]);
      this.store();
      this.apply();
      for (let reads = 0; reads < 10; reads++) this.read();
      this.receive();
    }
    deepStrictEqual(this.fast.contents, this.plain.contents);
    deepStrictEqual(this.fast.hash(), this.plain.hash());
  }

  private store(): void {
    const step = this.random.below(24);
    for (const { shelf, resident } of [this.plain, this.fast]) {
      if (step === 0 && !shelf.flushing) shelf.begin();
      if (step === 1 && this.evicts) resident.evictAll();
      if (step >= 2 && step < 8 && shelf.flushing) shelf.encode(Number.POSITIVE_INFINITY);
      if (step >= 8 && step < 16 && shelf.flushing) shelf.land();
    }
  }

  private logged([name, ...rest]: Words): ReturnType<typeof command> {
    return command(this.random.once(50) ? 1 : 0, name, ...rest.map(bytesOf));
  }

  private apply(): void {
    const { random } = this;
    const count = random.of([1, 5, 40, 150]);
    const commands = Array.from({ length: count }, () => this.logged(random.write()));
    if (random.once(20)) {
      const number = Buffer.alloc(8);
      number.writeUInt32BE(++this.waiters, 4);
      const blocking = this.logged(random.blocking());
      commands.unshift({ ...blocking, args: [...blocking.args, number] });
    }
    // Without grouping, each command takes the fast path alone.
    this.fast.sink.grouping = !random.once(5);
    const expected = this.plain.outcome(this.nowMs, ...commands);
    deepStrictEqual(this.fast.outcome(this.nowMs, ...commands), expected);
  }

  private read(): void {
    const { random, path, fast, plain } = this;
    const words = random.read();
    const input = bytesOf(respOf([words[0].toUpperCase(), ...words.slice(1)]));
    const writer = new RespWriter();
    writer.resp3 = random.once(2);
    switchMode(fast.databases, "read", this.nowMs);
    switchMode(plain.databases, "read", this.nowMs);
    if (path.scan(input, 0, input.length, true) === 0) return;
    if (path.read(0, 0, 1, writer.resp3, false) === 0) return;
    this.count(words[0]);
    const { version } = plain.resident.entries;
    plain.read(0, words, writer);
    deepStrictEqual(
      path.output.toString("latin1", 0, path.outputEnd),
      writer.take().toString("latin1"),
    );
    ok(plain.resident.entries.version === version, `${words[0]} has changed the data`);
  }

  /** Corrupts a request now and then. */
  private request(): Buffer {
    const { random } = this;
    const commands = Array.from({ length: 1 + random.below(5) }, () => respOf(random.write()));
    const input = bytesOf(commands.join(""));
    for (let left = random.of([0, 0, 1, 3]); left > 0; left--) {
      const at = random.below(random.once(2) ? input.length : Math.min(input.length, 40));
      input[at] = random.of([...bytesOf("*$\r\n019-+ \0\xff")]);
    }
    // Memory of its own, so that AddressSanitizer notices a read past the end.
    const copy = Buffer.allocUnsafeSlow(random.once(3) ? random.below(input.length) : input.length);
    input.copy(copy);
    return copy;
  }

  /** The addon must find and log the same commands as the parser and the encoder of batches. */
  private receive(): void {
    const { path } = this;
    const input = this.request();
    const parser = new RespParser();
    parser.feed(input);
    const count = path.scan(input, 0, input.length, false);
    const commands = Array.from({ length: count }, (_, n) => {
      ok(parser.next() && parser.aheadAt === path.scanned.offsetOf(n + 1), "another end");
      const words = parser.starts.slice(0, parser.argc);
      const [name, ...rest] = words.map((start, m) => input.subarray(start, parser.ends[m]));
      const { spec } = fastCommands[path.scanned.kindOf(n)];
      deepStrictEqual(spec.name, name.toString("latin1").toLowerCase());
      const args = path.scanned.argumentsOf(n);
      deepStrictEqual(
        Array.from({ length: args.count }, (_, m) => args.bytes(m)),
        rest,
      );
      return { code: spec.code, database: 3, args: rest };
    });
    const batch = { buffer: Buffer.allocUnsafeSlow(path.scanned.offsetOf(count)), at: 0 };
    deepStrictEqual(path.encode(3, 0, count, "all", batch), count);
    const time = { ms: 0, logical: 0 };
    const expected = writeBatch(time, commands).subarray(writeBatch(time, []).length);
    deepStrictEqual(batch.buffer.subarray(0, path.outputEnd), expected);
  }
}
