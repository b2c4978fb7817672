/**
 * A state machine that reports what an entry costs: the units that it charges, the CPU time of the
 * thread, and the bytes of new Buffers and texts. Reads run inside entries, as they do in scripts.
 * Keyspace events and key tracking are on, and a client waits for another key. The memory limits
 * are those of a node with 1 GiB, and the cost of an entry includes the indexing that it causes.
 * @module
 */

import { searchBytesFor, valueBytesFor } from "../../../src/base/memory-budget.ts";
import { noLogDigest, opcode } from "../../../src/formats/codec/log-entry.ts";
import {
  type BatchItem,
  type Command,
  writeBatch,
} from "../../../src/formats/codec/testing/batches.ts";
import { KeyEventQueue } from "../../../src/replica/reply/key-events.ts";
import { openScripts } from "../../../src/replica/scripts.ts";
import { Indexer } from "../../../src/replica/search/indexer.ts";
import type { Reply } from "../../../src/resp/reply.ts";
import { type Value, ValueReply } from "../../../src/resp/values.ts";
import { Args } from "../../../src/state/commands/args.ts";
import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { loggedArgs } from "../../../src/state/commands/scripting/limits.ts";
import { wakeKeys } from "../../../src/state/commands/server/wake-keys.ts";
import { commands } from "../../../src/state/commands/table.ts";
import type { KeyCatalog } from "../../../src/state/keyspace/api.ts";
import { budgetMax } from "../../../src/state/keyspace/budget.ts";
import { Databases } from "../../../src/state/keyspace/databases.ts";
import { ResidentSet } from "../../../src/state/keyspace/resident/resident.ts";
import { Shelf } from "../../../src/state/keyspace/testing/shelf.ts";
import { discardReply, discardSink } from "../../../src/state/machine/discard.ts";
import { StateMachine } from "../../../src/state/machine/machine.ts";
import type { BatchSink } from "../../../src/state/machine/ports.ts";
import { portableKernels } from "../../../src/state/search/vectors/kernels.ts";
import { allocatedBy } from "./allocation.ts";
import { dumped, type Line, shortNames } from "./data.ts";
import type { GrowthProbe } from "./growth.ts";

/** Every command of the table that clients can call. */
export const specs: readonly CommandSpec[] = commands.flatMap((spec) => spec.subcommands ?? [spec]);

/** Reads have no code, so the bench numbers all commands itself. */
const firstCode = 0xf000;
const coded = [...specs, ...specs.flatMap(({ blocking }) => blocking?.spec ?? []), wakeKeys];
const byName = new Map([...specs, wakeKeys].map((spec) => [spec.name, spec as CommandSpec]));
const scripts = openScripts();
const listener = { keyEventClasses: "g$lshztxemnocf", keysChanged: () => {} };

const header = { keyId: 1, session: 1n, seq: 1, previous: noLogDigest };
const onlyPage = { cursor: 0n, keys: [Buffer.from(shortNames.key)] };
/** The one in `Shelf` would scan all records on each call. */
const catalog: KeyCatalog = {
  count: () => 1,
  unexpired: () => 1,
  expiring: () => 0,
  scan: () => onlyPage,
  step: () => onlyPage,
  random: () => onlyPage.keys[0],
};

/** Commands run a minute after their data was built. */
const ageMs = 60_000;
const bytesMax = 64 << 20;
export const smallNode = {
  valueBytesMax: valueBytesFor(2 ** 30),
  searchBytesMax: searchBytesFor(2 ** 30),
};

/** The limit that the entry of a measured request carries. */
let requestValueBytes = smallNode.valueBytesMax;

/** Runs a trial whose request, but not its data, has the limits of a node with this memory. */
export function withMemory(memoryBytes: number, run: () => Cost): Cost {
  requestValueBytes = valueBytesFor(memoryBytes);
  try {
    return run();
  } finally {
    requestValueBytes = smallNode.valueBytesMax;
  }
}

export interface Cost {
  readonly units: number;
  /** The work after the entry, which the budget of the request does not limit. */
  readonly backgroundUnits?: number;
  readonly cpuMs: number;
  readonly allocatedBytes: number;
  /** The last error reply; empty if there was none. */
  readonly error: string;
}

let probe: GrowthProbe | null = null;

/** Runs a trial while a probe watches its request, but not the preparation of its data. */
export function probing(watching: GrowthProbe, run: () => Cost): Cost {
  probe = watching;
  try {
    return run();
  } finally {
    probe = null;
  }
}

export function measure(work: () => void): Pick<Cost, "cpuMs" | "allocatedBytes"> {
  const before = process.threadCpuUsage();
  const allocatedBytes = allocatedBy(() => (probe === null ? work() : probe.watch(work)));
  const { user, system } = process.threadCpuUsage(before);
  return { cpuMs: (user + system) / 1000, allocatedBytes };
}

function payloadOf(ms: number, budget: number, items: BatchItem[], valueBytesMax: number): Buffer {
  const batch = { ms, logical: 0, budget, valueBytesMax };
  return Buffer.concat([Buffer.of(opcode.batch), writeBatch(batch, items)]);
}

class Bench {
  private reply: Reply = discardReply;
  private readonly resident: ResidentSet;
  private readonly machine: StateMachine;
  private readonly events: KeyEventQueue;
  private readonly sink: BatchSink;
  private readonly indexer: Indexer;
  private error = "";
  private waits = 0;
  /** Number of commands that have emptied or exchanged databases. */
  private remaps = 0;
  /** The time of the data. A state machine's time never goes back. */
  private builtMs = 0;

  constructor() {
    const shelf = new Shelf();
    this.resident = new ResidentSet(shelf, 1);
    const databases = new Databases(this.resident, catalog);
    shelf.attach(databases);
    const control = { proposerOf: () => 1n, applyControl: () => {} };
    const specOf = (code: number) => coded[code - firstCode] as CommandSpec;
    this.machine = new StateMachine(databases, specOf, control, scripts);
    this.sink = {
      ...discardSink,
      replyFor: () => this.reply,
      failed: (_spec, error) => {
        this.error = error ?? "an error of a called command";
      },
    };
    // A node has such a limit too, which follows from its memory.
    this.events = new KeyEventQueue(databases, { all: [listener] } as never, 4 << 20);
    this.events.select();
    this.indexer = new Indexer({
      databases,
      catalog,
      machine: this.machine,
      // All records are in memory.
      store: { isCold: false, fetcher: { missedBytes: 0 } } as never,
      recordLoader: null as never,
      settings: smallNode,
      clock: { monotonicMs: () => 0 },
      alarm: () => {},
      options: {},
      activity: { run: (_kind: number, _owner: number, work: () => void) => work() } as never,
      activityFile: { crashes: [] },
      blocks: { liftedAtMs: 0 },
      kernels: portableKernels,
    });
  }

  /** Nothing is flushed, so replaced data stays in memory. */
  get isFull(): boolean {
    return this.resident.bytes > bytesMax;
  }

  /** Replaces all data, and ends all waits. @throws Error if a command fails. */
  load(data: readonly Line[]): void {
    const { queue } = this.machine.waiting;
    const { execution } = this.resident;
    const outer = execution.enter("apply", this.builtMs);
    for (const waiter of queue.all()) queue.remove(waiter);
    execution.leave(outer);
    this.builtMs += ageMs;
    this.error = "";
    const all = [["flushall"], ...data, ["blpop", "never", "0"]].map((line) => this.command(line));
    this.apply(payloadOf(this.builtMs, budgetMax, all, smallNode.valueBytesMax));
    this.index();
    this.events.deliver(null);
    if (this.error !== "") throw new Error(`the data of the sweep is invalid: ${this.error}`);
  }

  /** Number of clients that wait, without the bench's own. */
  get waiting(): number {
    return this.machine.waiting.queue.size - 1;
  }

  /** Grows with each change of the data. */
  get changes(): number {
    return this.resident.changes + this.remaps;
  }

  /**
   * Applies one request.
   * @param times - Above 1, the request is a transaction that repeats the command.
   */
  run(line: Line, budget: number, times = 1): Cost {
    const words = line.map((word) => (word === dumped ? this.dump() : word));
    const command = this.command(words, times === 1);
    const item = times === 1 ? command : { watches: [], commands: Array(times).fill(command) };
    if (byName.get(String(line[0]))?.group === "server") this.remaps++;
    return this.costOf(item, budget);
  }

  /** Applies a transaction. No leader checks it, as if it came from an earlier release. */
  runAll(lines: readonly Line[], budget: number): Cost {
    const commands = lines.map((line) => this.command(line, false));
    return this.costOf({ watches: [], commands }, budget);
  }

  private costOf(item: BatchItem, budget: number): Cost {
    const payload = payloadOf(this.builtMs + ageMs, budget, [item], requestValueBytes);
    let backgroundUnits = 0;
    this.error = "";
    const measured = measure(() => {
      this.apply(payload);
      backgroundUnits = this.index();
    });
    this.events.deliver(null);
    return { ...measured, units: this.machine.budget.used, backgroundUnits, error: this.error };
  }

  /** Compiles the definitions, and brings all indexes up to date. @returns the units of work. */
  private index(): number {
    const { indexer, resident, machine } = this;
    if (!indexer.isOutdated && indexer.all.length === 0) return 0;
    const work = (): number => indexer.synchronize() + indexer.advance(indexer.all, budgetMax);
    return resident.execution.inspect(machine.timeMs, work);
  }

  /** The reply to a command; null if it waits. */
  ask(line: Line): Value {
    const { reply: earlier } = this;
    const reply = new ValueReply(false);
    this.reply = reply;
    this.run(line, budgetMax);
    this.reply = earlier;
    return reply.complete > 0 ? reply.take() : null;
  }

  private dump(): Buffer {
    return (this.ask(["dump", shortNames.key]) as Buffer | null) ?? Buffer.alloc(0);
  }

  private apply(payload: Buffer): void {
    const { machine } = this;
    machine.apply(machine.appliedIndex + 1, header, payload, 0, payload.length, this.sink);
  }

  private command([name, ...words]: Line, mayWait = true): Command {
    const named = byName.get(String(name)) as CommandSpec;
    const given = Args.from(
      words.map((word) => (typeof word === "string" ? Buffer.from(word) : word)),
    );
    const spec = mayWait && named.blocking?.isMeant(given) ? named.blocking.spec : named;
    const logged = loggedArgs(spec, given, { indexRecords: 100, user: null });
    const args = Array.from({ length: logged.count }, (_, n) => logged.bytes(n));
    if (mayWait && spec.waits !== undefined) {
      const number = Buffer.alloc(8);
      number.writeUInt32BE(++this.waits, 4);
      args.push(number);
    }
    return { code: firstCode + coded.indexOf(spec), database: 0, args };
  }
}

let bench = new Bench();
let loaded = { name: "", changes: -1 };

/** A bench with this data. Data with the same name is kept until a command changes it. */
export function benchWith(name: string, data: () => readonly Line[]): Bench {
  if (loaded.name === name && loaded.changes === bench.changes) return bench;
  if (bench.isFull) bench = new Bench();
  bench.load(data());
  loaded = { name, changes: bench.changes };
  return bench;
}
