/**
 * The engine's side of the fast path. It makes the checks of `Engine.read` and `Engine.write` once
 * for a whole batch of short commands. If any of them fails, it takes no command, and the ordinary
 * path produces the error or waits.
 * @module
 */

import type { Args } from "../state/commands/args.ts";
import { price } from "../state/keyspace/budget.ts";
import { slotBytesMax } from "../state/keyspace/resident/arena.ts";
import { fastCommands } from "../state/machine/fast-path/commands.ts";
import type { FastPath } from "../state/machine/fast-path/fast-path.ts";
import type { ScannedCommands } from "../state/machine/fast-path/scanned.ts";
import type { StateMachine } from "../state/machine/machine.ts";
import type { ReplicatedLog } from "../storage/log/log.ts";
import { type Activity, workKind } from "./api/activity.ts";
import type { Client, FastOutput, FastPathApi } from "./api/engine-api.ts";
import { type AdmissionDeps, acceptsWrites } from "./prepare/admission.ts";
import type { WritePreloader } from "./prepare/preload.ts";
import type { EncodedWrites, Proposer } from "./propose/proposer.ts";
import { mayReadNow } from "./read/barrier.ts";
import type { CommandBlocks } from "./shared/command-blocks.ts";

interface FastRequestsDeps extends AdmissionDeps {
  readonly machine: StateMachine;
  readonly proposer: Proposer;
  readonly blocks: CommandBlocks;
  readonly activity: Activity;
  readonly log: ReplicatedLog;
  readonly search: { readonly restrictsWrites: boolean };
}

/** The state that all reads of an engine share. */
interface Reads {
  turnUnits: number;
  readonly readTime: number;
  readonly pollTime: number;
  readonly horizonMs: number;
}

export class FastRequests implements FastPathApi, EncodedWrites {
  readonly scanned: ScannedCommands;
  private readonly path: FastPath;
  private readonly deps: FastRequestsDeps;
  private readonly preloader: Pick<WritePreloader, "residency">;
  private readonly reads: Reads;
  /** The scanned command with which the current `write` begins. */
  private firstWrite = 0;

  constructor(
    path: FastPath,
    deps: FastRequestsDeps,
    preloader: Pick<WritePreloader, "residency">,
    reads: Reads,
  ) {
    this.path = path;
    this.scanned = path.scanned;
    this.deps = deps;
    this.preloader = preloader;
    this.reads = reads;
  }

  scan(input: Buffer, at: number, end: number, isIdle: boolean): number {
    const { machine, state } = this.deps;
    // The shared memory may still hold replies of the current entry.
    if (machine.midEntry || state.haltedBy !== null) return 0;
    return this.path.scan(input, at, end, isIdle);
  }

  read(client: Client, db: number, from: number, to: number, output: FastOutput): number {
    const { path, scanned, reads } = this;
    const { blocks, activity } = this.deps;
    if (!mayReadNow(this.deps) || blocks.mayBlock || reads.horizonMs !== 0) return 0;
    let end = to;
    // A write that changes nothing must still be refused where any other write would be.
    if (!acceptsWrites(this.deps)) for (end = from; end < to && scanned.isRead(end);) end++;
    const { readTime, pollTime } = reads;
    if (pollTime !== readTime) end = this.endOfKind(from, end);
    const { execution } = this.deps.machine.databases;
    // The first command stands for the batch. After a block, the ordinary path tells them apart.
    const { spec } = fastCommands[scanned.kindOf(from)];
    const outerWork = activity.enterCommand(workKind.read, spec, client.userName);
    const outer = execution.enter("read", this.isPoll(from) ? pollTime : readTime);
    let done: number;
    try {
      done = path.read(db, from, end, output.resp3, client.session?.noTouch === true);
    } finally {
      activity.leave(outerWork);
      execution.leave(outer);
    }
    if (done === 0) return 0;
    reads.turnUnits += done * price.command + path.outputEnd * price.examinedByte;
    output.rawFrom(path.output, 0, path.outputEnd);
    return from + done === end && end < to ? done + this.read(client, db, end, to, output) : done;
  }

  /** True for a write that is a read only while its key exists, such as SET NX. */
  private isPoll(n: number): boolean {
    return fastCommands[this.scanned.kindOf(n)].spec.changesNothing !== undefined;
  }

  /** The end of the leading polls, or of the leading other commands. */
  private endOfKind(from: number, to: number): number {
    const isPoll = this.isPoll(from);
    let end = from;
    while (end < to && this.isPoll(end) === isPoll) end++;
    return end;
  }

  write(client: Client, db: number, from: number, to: number): number {
    const { path, scanned } = this;
    const { proposer, space, sharedSpace, machine } = this.deps;
    if (!acceptsWrites(this.deps) || this.deps.search.restrictsWrites) return 0;
    const { allocationBytesMax } = machine.databases.resident.entries.arena;
    const valueBytesMax = Math.min(allocationBytesMax, slotBytesMax);
    const end = Math.min(to, from + proposer.roomFor(valueBytesMax));
    // A command is shorter in the log than in RESP.
    const bytes = scanned.offsetOf(end) - scanned.offsetOf(from);
    if (sharedSpace.refusalOf(bytes) !== null || !space.admits(bytes, false)) return 0;
    const { residency } = this.preloader;
    const done = path.encode(db, from, end, residency, proposer.reserve(bytes));
    if (done === 0) return 0;
    if (path.readingWrites > 0) {
      const isEstimated = residency === "all";
      proposer.changeEstimate.bytes += isEstimated
        ? path.readingWrites * valueBytesMax
        : path.valueBytes;
      if (residency !== "keys") proposer.keepPages();
    }
    this.firstWrite = from;
    proposer.wroteEncoded(client, done, path.outputEnd, this);
    return done;
  }

  codeOf(n: number): number {
    return fastCommands[this.scanned.kindOf(this.firstWrite + n)].spec.code;
  }

  argumentsOf(n: number): Args {
    return this.scanned.argumentsOf(this.firstWrite + n);
  }
}
