/**
 * Finds the blocking pops that cannot block, because their key has more elements than all pending
 * writes can take. The client's later commands need not wait for such a pop, and share its log
 * entry. Hazard: if it blocked after all, they would overtake it. So every pending write that is
 * not known to be harmless counts as taking all elements.
 * @module
 */
import { BatchDecoder, commandCodeMin, transactionCode } from "../../formats/codec/batch.ts";
import { Args } from "../../state/commands/args.ts";
import type { CommandSpec } from "../../state/commands/command.ts";
import { popsOf } from "../../state/commands/dispatch.ts";
import { codeToSpec } from "../../state/commands/table.ts";
import type { StateMachine } from "../../state/machine/machine.ts";
import type { PendingBatch } from "../propose/pending-batch.ts";
import type { Proposer } from "../propose/proposer.ts";
import { movesElement, movesValues } from "./pop-sizes.ts";

/** With more pending writes, looking at them would take longer than waiting for them. */
const examinedMax = 2048;
const all = Number.POSITIVE_INFINITY;

/** What is left of a key after the first `count` writes of the open batch, which end at `at`. */
interface Remainder {
  readonly name: string;
  readonly elements: number;
  readonly count: number;
  readonly at: number;
  /** The number of writes before that batch, which identifies it. */
  readonly earlier: number;
}

export class CertainPops {
  private readonly machine: StateMachine;
  private readonly proposer: Proposer;
  /** Saves a pipeline from examining the same writes again and again. */
  private last: Remainder | null = null;

  constructor(machine: StateMachine, proposer: Proposer) {
    this.machine = machine;
    this.proposer = proposer;
  }

  /** Call right after the blocking command has been proposed. */
  isCertain(spec: CommandSpec, db: number, args: Args): boolean {
    const { waits } = spec;
    const { unapplied, written } = this.proposer;
    if (waits === undefined || waits.type === "stream") return false;
    if (unapplied === null || this.machine.midEntry) return false;
    const open = unapplied.at(-1) as PendingBatch;
    const { count, at } = open.writer;
    const earlier = written - count;
    const last = this.last?.earlier === earlier && this.last.count > 0 ? this.last : null;
    for (const key of waits.keys(spec.parse(args))) {
      const name = `${db} ${waits.type} ${key.toString("latin1")}`;
      const elements =
        last?.name === name
          ? last.elements - takenBy(open, key, last.at)
          : this.remainderOf(db, waits.type, key, unapplied);
      if (elements < 0) continue;
      this.last = { name, elements, count, at, earlier };
      return true;
    }
    return false;
  }

  /** The least number of elements after all pending writes; negative if they may not suffice. */
  private remainderOf(
    db: number,
    type: "list" | "zset",
    key: Buffer,
    batches: PendingBatch[],
  ): number {
    const { databases } = this.machine;
    const { resident } = databases;
    const id = resident.peek(databases.ids[db], key, 0, key.length, 0);
    if (id <= 0 || resident.entries.expireAt(id) !== 0) return -1;
    if (this.proposer.writes > examinedMax) return -1;
    const length = databases.execution.inspect(this.machine.timeMs, () => {
      databases.beginCommand(false, false);
      const database = databases.database(db);
      if (database.typeOf(key) !== type) return 0;
      return (type === "list" ? database.list(key) : database.sortedSet(key)).length;
    });
    return batches.reduce((left, batch) => (left < 0 ? left : left - takenBy(batch, key)), length);
  }
}

/**
 * The most elements that a batch can take from a key with this name, in any database.
 * @param from - The offset of the first command that counts.
 */
function takenBy(batch: PendingBatch, key: Buffer, from = 0): number {
  if (batch.isControl) return all;
  const reader = new BatchDecoder();
  reader.skipHeader(batch.writer.buffer, 1, batch.writer.at);
  reader.at = Math.max(reader.at, from);
  let taken = 0;
  /** The number of commands that are left in the current transaction. */
  let inner = 0;
  while (reader.at < reader.end) {
    reader.command();
    if (reader.code === transactionCode) {
      reader.skipWatches();
      inner = reader.u32();
      continue;
    }
    reader.arguments();
    taken += takenByCommand(reader, key, inner-- > 0);
  }
  return taken;
}

function takenByCommand(reader: BatchDecoder, key: Buffer, isInTransaction: boolean): number {
  const { code, buffer, starts, ends, argc } = reader;
  const spec = code < commandCodeMin ? undefined : codeToSpec(code);
  if (spec !== undefined && mayChangeOtherKeys(spec)) return all;
  let isNamed = false;
  for (let n = 0; n < argc && !isNamed; n++)
    isNamed = ends[n] - starts[n] === key.length && key.compare(buffer, starts[n], ends[n]) === 0;
  if (!isNamed) return 0;
  if (spec === undefined) return all;
  if (spec.cost.onlyAdds) return 0;
  if (movesElement(spec)) return 1;
  // A blocking command that may wait has the number of its wait as its last argument.
  const count = spec.waits === undefined || isInTransaction ? argc : argc - 1;
  if (spec.cost.pops === undefined) return all;
  return popsOf(spec, Object.assign(new Args(), { buffer, starts, ends, count }));
}

/** True for a write such as FLUSHALL or a script, whose arguments do not name all its keys. */
function mayChangeOtherKeys(spec: CommandSpec): boolean {
  return movesValues(spec) || (spec.keys.first === 0 && spec.cost.pops === undefined);
}
