/**
 * Runs the commands of one connection and keeps their replies in order. Hazard: arguments are views
 * into a buffer that is reused, so every waiting command needs a copy. Replies behind a pending
 * write wait in `order`. An `in-order` command pauses the parser until nothing is pending.
 * @module
 */
import type { AuditEvent } from "../../../audit/event.ts";
import type { Reply } from "../../../resp/reply.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { arityFits, arityText } from "../../../state/commands/errors.ts";
import type { ScriptDenial } from "../../../state/machine/script-permissions.ts";
import { type ParkedConnection, type PauseReason, pauseReasons } from "../connection-api.ts";
import type { ClientConnection, TableEntry, Transaction } from "../context.ts";
import type { Client, WaitEnd, WatchToken } from "../engine-api.ts";
import { endCaching } from "../tracking.ts";
import { ClientRelay, type RelayedConnection } from "./client-relay.ts";
import { ClientState } from "./client-state.ts";
import {
  execRefusal,
  isHeldAsWrite,
  isHttp,
  isPlainData,
  isQueued,
  isReadingExec,
  plainRefusal,
  rejectReason,
  specFor,
  subcommandOf,
  unknownCommand,
} from "./command-checks.ts";
import { copyArgs } from "./copy-args.ts";
import { checkedAgain, noteScriptDenial, recheckWait } from "./permissions.ts";
import { RecordedReply } from "./recorded-reply.ts";
import type { WaitingCommand } from "./reply-queue.ts";

const { running, order, engineBusy, promised, paused, barrier, blocked, leader } = pauseReasons;

/** Maximum number of reads and replies that wait for pending writes. */
const deferredMax = 1024;

export abstract class Dispatcher
  extends ClientState
  implements Client, RelayedConnection, ParkedConnection
{
  abstract readonly address: string;
  abstract readonly localAddress: string;
  abstract readonly unix: boolean;
  abstract readonly fd: number;
  abstract readonly relayed: boolean;
  abstract readonly stats: ClientConnection["stats"];
  abstract turn(): void;
  abstract flush(): void;
  abstract resume(from: PauseReason): void;
  abstract readonly hasDeferredReads: boolean;
  abstract completed(count: number): void;
  abstract wake(): void;
  abstract forward(replies: Buffer, isWhole: boolean): boolean;
  abstract changed(keys: readonly string[] | null): void;
  abstract closeAfterReplies(): void;
  abstract readonly blocked: boolean;
  abstract unblock(end: WaitEnd, done?: (ended: boolean) => void): boolean;
  protected abstract failRead(entry: TableEntry, error: unknown, pending: number): void;

  protected pausedBy: PauseReason = running;
  protected waiting: WaitingCommand | null = null;
  private readonly args = new Args();
  /** CLIENT REPLY SKIP: discard the reply of the current command. */
  private skipping = false;
  /** The connection to the leader, once this node had to use it. */
  protected relay: ClientRelay | null = null;

  /** True if all received commands have replied, and the socket has the replies. */
  get quiet(): boolean {
    const { parser, writer } = this;
    return this.pausedBy === running && this.idle && parser.pendingBytes + writer.pending === 0;
  }

  submitExec(transaction: Transaction, watches: WatchToken[]): void {
    this.order.submitted++;
    try {
      const commands = checkedAgain(this.server, this, transaction.commands);
      this.server.engine.exec(this, commands, watches);
    } catch (error) {
      this.order.submitted--;
      throw error;
    }
    if (transaction.local) this.awaitOrder();
    this.pauseIfBusy();
  }

  private pauseIfBusy(): void {
    if (!this.server.engine.busy || this.pausedBy !== running) return;
    this.pausedBy = engineBusy;
    this.server.awaitEngine(this);
  }

  protected awaitOrder(): void {
    if (!this.idle && this.pausedBy === running) this.pausedBy = order;
  }

  parked(): void {
    if (this.restricted) recheckWait(this.server, this);
  }

  denied(denial: ScriptDenial): void {
    noteScriptDenial(this.server, this, denial);
  }

  pause(reason: PauseReason): void {
    if (this.pausedBy === running) this.pausedBy = reason;
  }

  audited(record: AuditEvent): void {
    this.server.audit.wrote(this, record);
  }

  readReady(): void {
    this.passed = true;
    this.server.resumeAtTickEnd(this);
  }

  /** Runs a command that had to wait. The end of a barrier is valid for this one only. */
  protected runWaiting({ entry, args, shown }: WaitingCommand): void {
    this.guard(entry, args, shown);
    this.passed = false;
  }

  protected perform(): void {
    const { parser, server, args } = this;
    server.stats.commands++;
    args.buffer = parser.buffer;
    args.starts = parser.starts;
    args.ends = parser.ends;
    args.first = 1;
    args.count = parser.argc - 1;
    const entry = server.table.find(parser.buffer, parser.starts[0], parser.ends[0]);
    if (this.relay?.continues(entry, args) === true) return;
    if (entry === null) {
      this.unknown();
      return;
    }
    if (!arityFits(entry.arity, parser.argc - 1)) {
      this.refuse(entry, arityText(entry.name));
      return;
    }
    if (this.guarded || server.guardsAll || !isPlainData(entry)) this.guard(entry, args);
    else {
      const isChecked = this.restricted || server.isDivided;
      const text = isChecked ? plainRefusal(server, this, entry, args) : null;
      if (text === null) this.performData(entry, args, this.session.db);
      else this.reject(entry, text);
    }
  }

  private unknown(): void {
    const { parser, session } = this;
    if (isHttp(parser.buffer, parser.starts[0], parser.ends[0])) {
      this.kill();
      return;
    }
    if (session.transaction !== null) session.transaction.aborted = true;
    this.refuse(null, unknownCommand(parser.buffer, parser.starts, parser.ends, parser.argc));
  }

  /** Runs a command with all checks. `args` begin after its name. */
  protected guard(entry: TableEntry, args: Args, shown = false): void {
    const { server, session } = this;
    const found = subcommandOf(entry, args);
    if ("text" in found) {
      this.refuse(found.entry, found.text);
      return;
    }
    const text = rejectReason(server, this, found, args);
    if (text !== null) {
      this.reject(found, text);
      return;
    }
    if (this.held(found, args)) return;
    this.lastCommand = found.name;
    if (server.monitors.size > 0 && !shown) server.feedMonitors(this, found, args);
    // The MONITOR line may have closed this connection, if it is a monitor itself.
    if (this.closed) return;
    if (session.replies === "skip" && !this.beginSkip(found, args)) return;
    const { transaction } = session;
    if (server.relays) this.relay ??= new ClientRelay(this, server);
    if (server.relays && this.relay?.needs(found, args)) this.sendToLeader(this.relay, found, args);
    else if (transaction !== null && isQueued(found)) this.queue(transaction, found, args);
    else if (found.spec !== null) this.performData(found, args, session.db);
    else this.performServer(found, args);
    if (this.skipping) this.endSkip();
    if (this.tracked && this.waiting === null) endCaching(session, found.name);
  }

  async synchronize(): Promise<void> {
    const { server } = this;
    if (!server.relays || this.session.localReads) return;
    this.relay ??= new ClientRelay(this, server);
    await this.relay.synchronize();
  }

  private reject(entry: TableEntry, text: string): void {
    this.server.audit.refused(this, entry, text);
    this.refuse(entry, text);
  }

  private sendToLeader(relay: ClientRelay, entry: TableEntry, args: Args): void {
    const text = relay.refusal();
    if (text !== null && (entry.name === "multi" || entry.name === "discard"))
      this.performServer(entry, args);
    else if (text !== null) this.refuse(entry, text);
    else if (!this.idle && !relay.inFlight) this.waitWith(order, entry, args);
    else if (!relay.ready()) this.waitWith(leader, entry, args);
    else relay.submit(entry, args);
  }

  /** True if the command has to wait for the end of CLIENT PAUSE. */
  private held(entry: TableEntry, args: Args): boolean {
    const { server, session } = this;
    if (session.monitor || !server.pause.holds(isHeldAsWrite(session, entry))) return false;
    this.waitWith(paused, entry, args);
    server.pause.add(this);
    return true;
  }

  private waitWith(pausedBy: PauseReason, entry: TableEntry, args: Args): void {
    // `resume` looks the subcommand up again, starting from its container.
    const whole = copyArgs(args);
    whole.count += whole.first - 1;
    whole.first = 1;
    const found = this.server.table.byName(entry.name.split("|")[0]) ?? entry;
    this.waiting = { entry: found, args: whole, shown: pausedBy !== paused };
    this.pausedBy = pausedBy;
  }

  private performData(entry: TableEntry, args: Args, db: number): void {
    // CLIENT CACHING must still be valid when the command runs.
    if (this.tracked && this.guarded && !this.idle) {
      this.waitWith(order, entry, args);
      return;
    }
    entry.stats.calls++;
    const { engine } = this.server;
    const spec = specFor(entry, args);
    const isWrite = entry.isWrite || spec !== entry.spec;
    const isRead = !isWrite || (this.idle && engine.changesNothing(spec, db, args));
    if (!isRead) this.submit(entry, args, db, spec);
    else if (!this.mayRead()) {
      entry.stats.calls--;
      this.waitWith(barrier, entry, args);
    } else if (this.idle) this.read(entry, args, db);
    else {
      this.order.deferRead(entry, copyArgs(args), db);
      this.boundDeferred();
    }
  }

  /** If false, `readReady` follows. A leader reads two clocks, so a pipeline asks only once. */
  private mayRead(): boolean {
    if (this.passed || this.confirmed || this.session.localReads) return true;
    this.confirmed = this.server.engine.mayRead(this);
    return this.confirmed;
  }

  private submit(entry: TableEntry, args: Args, db: number, spec: CommandSpec): void {
    this.passed = false;
    this.order.submitted++;
    try {
      this.server.engine.write(this, spec, db, args, this.scriptUser);
    } catch (error) {
      this.order.submitted--;
      this.fail(entry, this.server.errorText(error));
    }
    if (this.notes(entry)) {
      this.noteLater({ spec: entry.spec, db, args: copyArgs(args), local: null });
      this.awaitOrder();
    }
    // Later commands run after the reply, which may take any time.
    if (spec.waits !== undefined && !this.idle) this.pausedBy = blocked;
    this.pauseIfBusy();
  }

  private read(entry: TableEntry, args: Args, db: number): void {
    const { server } = this;
    this.passed = false;
    const calls = server.callsToTime(entry);
    const begin = calls > 0 ? server.host.clock.monotonicMs() : 0;
    const { pending } = this.writer;
    if (this.tracked && this.notes(entry)) server.tracking.note(this, entry.access, args);
    try {
      server.engine.read(entry.spec!, db, args, this.writer, this, this.scriptUser);
    } catch (error) {
      this.failRead(entry, error, pending);
    }
    if (calls > 0) server.timed(this, entry, args, begin, calls);
  }

  private boundDeferred(): void {
    if (this.order.waiting >= deferredMax || this.relay?.inFlight === true) this.awaitOrder();
  }

  protected answerDue(): void {
    for (let item = this.order.nextReady(); item !== null; item = this.order.nextReady()) {
      if (item.recorded !== null) item.recorded.replay(this.writer);
      else this.read(item.entry!, item.args!, item.db);
    }
  }

  /** Writes an error in order. Aborts an open transaction, or discards it if EXEC fails. */
  protected refuse(entry: TableEntry | null, reason: string): void {
    if (entry !== null) entry.stats.rejected++;
    const { session } = this;
    let text = reason;
    if (entry?.name === "exec") {
      session.transaction = null;
      session.watches = [];
      this.refresh();
      text = execRefusal(reason);
    } else if (session.transaction !== null) session.transaction.aborted = true;
    this.server.countError(null, text);
    if (this.session.replies === "skip") this.session.replies = "on";
    else this.answer((reply) => reply.error(text));
  }

  private fail(entry: TableEntry, text: string): void {
    this.server.countError(entry, text);
    this.answer((reply) => reply.error(text));
  }

  private answer(write: (reply: Reply) => void): void {
    if (this.idle) {
      write(this.writer);
      return;
    }
    const recorded = new RecordedReply(this.writer.resp3);
    write(recorded);
    if (recorded.empty) return;
    this.order.deferReply(recorded);
    this.boundDeferred();
  }

  private queue(transaction: Transaction, entry: TableEntry, args: Args): void {
    const text = this.server.queue(this, transaction, entry, args);
    if (text !== null) this.refuse(entry, text);
    else this.answer((reply) => reply.queued());
  }

  private performServer(entry: TableEntry, args: Args): void {
    const command = entry.server!;
    const reads = isReadingExec(entry, this.session);
    const inOrder = command.when === "in-order" || this.relay?.inFlight === true;
    if (!this.idle && (inOrder || reads)) {
      this.waitWith(order, entry, args);
      return;
    }
    if (reads && !this.mayRead()) {
      this.waitWith(barrier, entry, args);
      return;
    }
    if (reads) this.passed = false;
    entry.stats.calls++;
    if (command.when === "at-once")
      this.answer((reply) => this.server.run(this, entry, args, reply));
    else {
      const pending = this.server.run(this, entry, args, this.writer);
      if (pending !== null) this.awaitPromise(pending);
    }
  }

  private awaitPromise(pending: Promise<void>): void {
    if (this.pausedBy === running) this.pausedBy = promised;
    const done = () => {
      this.readReady();
      this.wake();
    };
    pending.then(done, done);
  }

  /** CLIENT REPLY SKIP: discards the reply of this command only. False: the command has to wait. */
  private beginSkip(entry: TableEntry, args: Args): boolean {
    if (!this.idle) {
      this.waitWith(order, entry, args);
      return false;
    }
    this.session.replies = "on";
    this.skipping = true;
    this.writer.muted = true;
    return true;
  }

  protected endSkip(): void {
    if (!this.skipping) return;
    if (this.pausedBy === running && !this.idle) this.pausedBy = order;
    if (this.pausedBy !== running) return;
    this.skipping = false;
    this.mute(this.session.replies !== "on");
    this.refresh();
  }
}
