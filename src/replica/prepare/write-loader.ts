/**
 * Prepares writes for the log: loads the records that they need, and estimates how much they will
 * change.
 * @module
 */
import type { Watch } from "../../formats/codec/batch.ts";
import type { Args } from "../../state/commands/args.ts";
import { type CommandContext, type CommandSpec, isWrite } from "../../state/commands/command.ts";
import type { Databases } from "../../state/keyspace/databases.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { ScriptRuntime } from "../../state/lua/runtime.ts";
import type { WaitingQueue } from "../../state/machine/waiting/queue.ts";
import type { QueuedCommand } from "../api/engine-api.ts";
import { estimateChange } from "../propose/change-estimate.ts";
import type { Proposer } from "../propose/proposer.ts";
import { commandErrorOf } from "./admission.ts";
import { WritePreloader } from "./preload.ts";

export class WriteLoader {
  private readonly databases: Databases;
  private readonly proposer: Proposer;
  private readonly needed: WritePreloader;

  constructor(
    databases: Databases,
    contexts: readonly CommandContext[],
    proposer: Proposer,
    waiting: WaitingQueue,
    scripts: ScriptRuntime,
  ) {
    this.databases = databases;
    this.proposer = proposer;
    this.needed = new WritePreloader(databases, contexts, proposer, waiting, scripts);
  }

  /** See `WritePreloader.hasRoom`. */
  set hasRoom(hasRoom: boolean) {
    this.needed.hasRoom = hasRoom;
  }

  /** Bytes of pages that one command may change. */
  set changeMax(bytes: number) {
    this.needed.rehearsal.changes.bytesMax = bytes;
  }

  /** See `WritePreloader.user`. */
  set user(name: string | null) {
    this.needed.user = name;
  }

  /**
   * @param parsed - The result of `spec.parse` for `args`.
   * @returns whether more keys are in memory than before.
   * @throws CommandError if a record cannot be read. The write must not be proposed then.
   */
  load(spec: CommandSpec, parsed: unknown, db: number, args: Args, nowMs: number): boolean {
    const { databases, proposer } = this;
    const { entries } = databases.resident;
    const before = entries.count;
    try {
      this.needed.load(spec, parsed, db, args, nowMs);
    } catch (error) {
      this.needed.refused();
      throw commandErrorOf(error, "ERR ");
    }
    proposer.changeEstimate.bytes += this.needed.changedBytes;
    estimateChange(proposer.changeEstimate, databases, spec, db, args, parsed);
    return entries.count > before;
  }

  /** The same for a transaction. @throws CommandError */
  loadMany(commands: readonly QueuedCommand[], watches: readonly Watch[], nowMs: number): void {
    try {
      this.needed.loadMany(commands, watches, nowMs);
    } catch (error) {
      this.needed.refused();
      throw commandErrorOf(error, "EXECABORT Transaction discarded because of: ");
    }
    this.proposer.changeEstimate.bytes += this.needed.changedBytes;
    for (const command of commands) this.estimate(command);
  }

  private estimate({ spec, db, args }: QueuedCommand): void {
    if (spec === null || !isWrite(spec)) return;
    const { proposer, databases } = this;
    try {
      estimateChange(proposer.changeEstimate, databases, spec, db, args, spec.parse(args));
    } catch (error) {
      // The transaction replies with this error in the command's place.
      if (!(error instanceof CommandError)) throw error;
    }
  }
}
