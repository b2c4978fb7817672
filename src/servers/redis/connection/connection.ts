/**
 * One connection, independent of its socket. It receives bytes and writes replies. Hazard: a client
 * that sends faster than it is served, or never reads, would exhaust memory. The connection then
 * stops parsing, and its socket stops reading. While the client does not read its replies, the
 * socket keeps reading, up to a limit. Arguments are views into a buffer that is reused, so every
 * waiting command needs a copy. Replies behind a pending write wait in `order`.
 * @module
 */

import type { AuditEvent } from "../../../audit/event.ts";
import { detachBuffer } from "../../../base/bytes.ts";
import { outputGate } from "../../../base/output-gate.ts";
import { RespParser } from "../../../resp/parser.ts";
import type { BufferPool } from "../../../resp/pool.ts";
import type { Reply } from "../../../resp/reply.ts";
import { type OutputGuard, RespWriter } from "../../../resp/writer.ts";
import { Args } from "../../../state/commands/args.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import { arityFits, arityText } from "../../../state/commands/errors.ts";
import type { ScriptDenial } from "../../../state/machine/script-permissions.ts";
import type {
  ConnectionServer,
  ParkedConnection,
  PauseReason,
  Transport,
} from "../connection-api.ts";
import type { ClientMemory, Session, TableEntry, Transaction } from "../context.ts";
import type { Client, DiskWait, QueuedCommand, WaitEnd, WatchToken } from "../engine-api.ts";
import { showExec, showWrite } from "../monitor/monitor.ts";
import { delayedBytesMax, outputBytesHigh, UnreadOutput } from "../output-limits.ts";
import { endCaching, notes } from "../tracking.ts";
import { ClientRelay, noLeader, type RelayedConnection } from "./client-relay.ts";
import {
  execRefusal,
  isHttp,
  isPaused,
  isPlainData,
  isQueued,
  isReadingExec,
  plainRefusal,
  rejectReason,
  runsInOrder,
  specFor,
  subcommandOf,
  unknownCommand,
} from "./command-checks.ts";
import { copyArgs } from "./copy-args.ts";
import { FastCommands } from "./fast-commands.ts";
import { LookAhead } from "./look-ahead.ts";
import { needsLostWatches, watchesLost } from "./lost-watches.ts";
import { ConnectionMemory } from "./memory.ts";
import { checkedAgain, noteScriptDenial, recheckWait } from "./permissions.ts";
import { ReplyQueue, waitingCommand } from "./reply-queue.ts";
import { runRead } from "./run-read.ts";
import {
  dropTransaction,
  failTransaction,
  listens,
  needsChecks,
  needsPassword,
  newSession,
  releaseExecWatches,
} from "./session.ts";
import { reportSubscriptions } from "./subscription-report.ts";
import { noteQueued } from "./transactions.ts";
import { WaitState } from "./wait-state.ts";
import { blockedBytesMax, WaitingInput } from "./waiting-input.ts";

export class Connection implements Client, RelayedConnection, ParkedConnection, OutputGuard {
  readonly id: number;
  readonly writer: RespWriter;
  readonly sinceMs: number;
  activeMs: number;
  lastCommand = "NULL";
  readonly memory: ConnectionMemory;
  session: Session;
  private readonly server: ConnectionServer;
  private readonly parser: RespParser;
  private readonly order: ReplyQueue;
  /** Commands need further checks. */
  private guarded = false;
  /** True if this node has confirmed its leadership since the current commands arrived. */
  private confirmed = false;
  /** Reads are recorded for CLIENT TRACKING. */
  private tracked = false;
  /** The user has ACL restrictions. */
  private restricted = false;
  private readonly wait = new WaitState();
  private readonly ahead: LookAhead;
  private readonly fast: FastCommands;
  private readonly diskWait: DiskWait;
  private readonly args = new Args();
  /** CLIENT REPLY SKIP: discard the reply of the current command. */
  private skipping = false;
  /** The connection to the leader, once this node has needed one. */
  private relay: ClientRelay | null = null;
  readonly relayed: boolean;
  readonly transport: Transport;
  readonly totals = { commands: 0, reads: 0, inputBytes: 0, outputBytes: 0 };
  private isRevoked = false;
  private parsing = false;
  private readingPaused = false;
  /** In the server's list of connections to flush at the end of the tick. */
  private listed = false;
  private readonly unread: UnreadOutput;
  private readonly input = new WaitingInput();

  constructor(server: ConnectionServer, transport: Transport, id: number, pool: BufferPool) {
    this.server = server;
    this.id = id;
    this.writer = new RespWriter(pool, this);
    this.parser = new RespParser(server.limits);
    this.order = new ReplyQueue(server.readLatency.timerFor(transport));
    this.ahead = new LookAhead(server, this.parser, this, () => this.resume("disk"));
    this.memory = new ConnectionMemory(this, this.parser, this.order, this.input, server);
    this.fast = new FastCommands(server, this, this.parser, this.order);
    this.diskWait = this.ahead.diskWait;
    this.session = newSession(server.users);
    this.sinceMs = this.activeMs = server.nowMs;
    this.refresh();
    this.unread = new UnreadOutput(server.outputLimits, server.host.clock);
    this.transport = transport;
    this.relayed = transport.relayed === true;
  }

  abandon(): void {
    releaseExecWatches(this.session);
    this.kill();
  }

  get closed(): boolean {
    return this.wait.kind === "closed";
  }

  get reply(): Reply {
    return this.writer;
  }
  get protocol(): 2 | 3 {
    return this.writer.resp3 ? 3 : 2;
  }
  set protocol(protocol: 2 | 3) {
    this.writer.resp3 = protocol === 3;
  }

  /** The user whose permissions apply to scripts, or null if everything is allowed. */
  get scriptUser(): string | null {
    return this.restricted ? this.session.user.name : null;
  }
  get userName(): string {
    return this.session.user.name;
  }
  get lacksReplicas(): boolean {
    return this.server.lacksReplicas;
  }

  mute(muted: boolean): void {
    this.writer.muted = muted;
  }

  refresh(): void {
    const { session, server } = this;
    const isUnknown = needsPassword(server.users, session);
    this.parser.authenticated = !isUnknown;
    this.restricted = !session.user.unrestricted;
    this.tracked = session.tracking !== null && session.tracking.mode !== "broadcast";
    this.guarded = isUnknown || needsChecks(session);
  }

  get idle(): boolean {
    return this.order.idle;
  }

  submitted(): void {
    this.order.submitted++;
  }

  runsQueued(command: QueuedCommand): void {
    noteQueued(this.server, this, command);
  }
  runsWrite(spec: CommandSpec, db: number, args: Args): void {
    showWrite(this.server, this, spec, db, args);
  }
  endsTransaction(): void {
    showExec(this.server, this);
  }

  get address(): string {
    return this.transport.address;
  }
  get stats(): ClientMemory {
    return this.memory.report(this.wait.command, !this.readingPaused);
  }

  /** See `LookAhead.announced`. */
  announced(chunk: Buffer, start: number, end: number): boolean {
    return this.ahead.announced(chunk, start, end);
  }

  get readsAtOnce(): boolean {
    return this.wait.isRunning && this.idle && !this.guarded && !this.server.guardsAll;
  }

  /** Processes bytes from the socket. They are valid during the call. */
  receive(chunk: Buffer, start: number, end: number): void {
    this.ahead.received();
    if (this.closed) return;
    this.totals.reads++;
    this.totals.inputBytes += end - start;
    this.server.refreshClock();
    this.activeMs = this.server.nowMs;
    if (this.wait.kind === "output" || this.input.bytes > 0) {
      this.hold(chunk, start, end);
      return;
    }
    this.order.timer.received(this.activeMs);
    this.parser.feed(chunk, start, end);
    this.listed = true;
    this.proceed();
    this.listed = false;
    if (this.wait.hasEnded) this.flush();
    else if (this.writer.pending > 0) this.flushOrDelay();
  }

  /** Short output is sent together with the reply to a write that is being logged. */
  private flushOrDelay(): void {
    const isReplyNear = !this.order.isAnswered && this.relay?.inFlight !== true;
    if (isReplyNear && this.writer.pending <= delayedBytesMax) this.server.flushSoon(this);
    else this.flush();
  }

  /**
   * Buffers input from a client that is not reading its replies. Commands still run while the
   * waiting replies take less memory than the waiting commands.
   */
  private hold(chunk: Buffer, start: number, end: number): void {
    const { waitingBytesMax, queryBytesMax } = this.server.limits;
    this.input.add(chunk, start, end);
    if (this.input.bytes + this.parser.pendingBytes > Math.min(waitingBytesMax, queryBytesMax))
      this.memory.disconnectForInput();
    else if (this.transport.unsentBytes <= this.input.bytes) this.resume("output");
    this.memory.count(this.wait);
  }

  /** Called by the server at the end of a tick. */
  flush(): void {
    this.listed = false;
    if (this.closed || this.enforceOutputLimit()) return;
    if (this.writer.pending > 0) {
      this.activeMs = this.server.nowMs;
      this.send();
    }
    this.unread.level = this.transport.unsentBytes;
    if (this.wait.hasEnded && this.idle) this.transport.end();
  }

  /** A command inside a log entry, such as CLIENT UNPAUSE, may let other connections run. */
  private send(): void {
    if (outputGate.isClosed) return;
    if (this.session.subscriptionReport === "awaited" && !this.ending) return;
    this.totals.outputBytes += this.writer.pending;
    this.writer.joinRegions();
    this.transport.flush();
  }

  /** Called when the socket has sent all bytes. */
  drained(): void {
    this.relay?.drained();
    this.session.replica?.drained();
    this.resume("output");
  }

  changed(keys: readonly string[] | null): void {
    this.transport.changed?.(keys);
  }

  forward(replies: Buffer, isWhole: boolean): boolean {
    this.writer.forward(replies, isWhole);
    this.wake();
    return this.transport.unsentBytes === 0;
  }

  /** Called when the socket has closed. */
  gone(): void {
    if (this.closed) return;
    const { kind, command } = this.wait;
    this.wait.close();
    this.relay?.close();
    if (kind === "blocked") this.unblock("closed");
    this.writer.close();
    this.order.clear();
    if (command !== null) detachBuffer(command.args.buffer);
    dropTransaction(this.session);
    this.input.clear();
    if (!this.parsing) this.parser.close();
    this.memory.release();
    this.server.forget(this);
  }

  /** Called by the server at the end of a tick. Resumes if the awaited event has occurred. */
  turn(): void {
    const { wait } = this;
    if (wait.kind === "settled" || (wait.awaitsReplies && this.idle)) this.endWait();
  }

  /** Resumes if the parser is paused for this reason. */
  resume(from: PauseReason): void {
    if (this.wait.kind === from) this.endWait();
  }

  /** @param refusal - The reply to the waiting command, if it must not run. */
  private endWait(refusal: string | null = null): void {
    const isConfirmed = this.wait.kind === "confirmed";
    const command = this.wait.resume();
    if (isConfirmed) this.confirmed = true;
    if (command !== null && refusal !== null) this.refuse(command.entry, refusal);
    else if (command !== null) this.guard(command.entry, command.args);
    // A barrier is valid for only one command, because later ones may have arrived after it began.
    if (isConfirmed) this.confirmed = false;
    this.endSkip();
    this.proceed();
    this.wake();
  }

  /** True if reads or replies are waiting for pending writes. */
  get hasDeferredReads(): boolean {
    return this.order.waiting > 0;
  }

  ran(spec: CommandSpec, ms: number, args: () => Args, calls: number): void {
    const entry = this.server.entryOf.get(spec);
    if (entry !== undefined) this.server.recordDuration(this, entry, ms, args, calls);
  }

  failed(spec: CommandSpec | null, text: string | null): void {
    const entry = spec === null ? this.server.table.byName("exec") : this.server.entryOf.get(spec);
    this.server.countError(entry ?? null, text);
  }

  completed(count: number): void {
    this.order.completed += count;
    if (this.session.execWatches !== null) releaseExecWatches(this.session);
    if (this.tracked && this.order.isAnswered) this.server.tracking.noteAnswered(this);
    if (this.order.waiting > 0) this.answerDue();
    if (this.closed) return;
    if (this.wait.awaitsReplies && this.idle) this.server.resumeAtTickEnd(this);
    this.wake();
  }

  get blocked(): boolean {
    return this.server.engine.blocked.has(this);
  }

  unblock(end: WaitEnd, done?: (ended: boolean) => void): boolean {
    return this.server.engine.blocked.end(this, end, done);
  }

  wake(): void {
    if (this.closed || this.enforceOutputLimit()) return;
    const unread = this.writer.pending + this.transport.unsentBytes;
    this.unread.level = unread;
    if (this.listed || (unread === 0 && !this.wait.hasEnded)) return;
    this.listed = true;
    this.server.flushAtTickEnd(this);
  }

  /** Checks the limits while a reply is written. The connection is closed after its command. */
  overflows(bytes: number, mayRefuse: boolean): boolean {
    const { hardBytes } = this.server.outputLimits.of(this.listens);
    if (hardBytes > 0 && bytes + this.transport.unsentBytes >= hardBytes) this.dropOutput();
    else this.server.totalOutput.grows(this, bytes - this.writer.pending, mayRefuse);
    return this.unread.isOver;
  }

  get unreadBytes(): number {
    return this.unread.isOver ? 0 : this.writer.pending + this.transport.unsentBytes;
  }

  dropOutput(): void {
    if (this.unread.isOver || this.closed) return;
    this.writer.close();
    this.unread.isOver = true;
    if (this.wait.kind !== "blocked") this.wait.end();
    this.server.flushAtTickEnd(this);
  }

  /** Closes the connection if it has too much unread output. @returns whether it is closed. */
  enforceOutputLimit(): boolean {
    if (!this.closed && this.unread.exceeds(this.unreadBytes, this))
      this.memory.disconnectForOutput();
    return this.closed;
  }

  /** True if a command is waiting for its reply, or for its turn. */
  get awaitsServer(): boolean {
    return !this.idle || !(this.wait.awaitsClient || this.wait.hasEnded);
  }
  get listens(): boolean {
    return listens(this.session);
  }
  get ending(): boolean {
    return this.wait.hasEnded;
  }

  /** Called when the client has closed its side. Commands behind unread replies still run. */
  inputEnded(): void {
    this.input.hasEnded = true;
    if (this.wait.kind !== "output") this.closeAfterReplies();
  }

  closeAfterReplies(): void {
    if (this.ending) return;
    if (this.wait.kind === "blocked" && !this.unblock("closed")) this.relay?.abandon();
    // Abandoning the relay may have closed the connection.
    if (this.closed) return;
    this.wait.end();
    this.pauseReading();
    this.wake();
  }

  kill(): void {
    this.transport.destroy();
    this.gone();
  }

  revoke(): void {
    this.isRevoked = true;
    if (this.wait.kind === "promise" && this.lastCommand.startsWith("acl|")) return;
    this.flush();
    this.kill();
  }

  /** Parses and runs commands until one of them pauses the parser. */
  private proceed(): void {
    if (this.parsing) return;
    this.parsing = true;
    const { parser, writer, ahead } = this;
    while (this.wait.isRunning) {
      if (!this.performFast() && !this.performNext()) {
        const more = parser.error === null ? this.input.take() : null;
        if (more === null) break;
        parser.feed(more);
        ahead.announcedTo = 0;
        continue;
      }
      const { engine } = this.server;
      if (engine.isTurnLong && this.wait.isRunning) this.awaitPromise(engine.nextTurn());
      if (writer.pending <= outputBytesHigh || this.unread.isOver) continue;
      this.send();
      if (this.transport.unsentBytes > this.input.bytes) this.pause("output");
    }
    const { cluster } = this.server;
    if (cluster !== null && this.session.subscriptionReport === "due" && this.wait.isRunning)
      this.awaitPromise(reportSubscriptions(cluster, this));
    this.parsing = this.confirmed = false;
    this.order.timer.paused(this.wait.kind === "blocked" || this.wait.kind === "output");
    this.server.engine.noteProgress();
    this.relay?.flush();
    if (this.closed) {
      parser.close();
      return;
    }
    if (!this.wait.isRunning) {
      parser.detach();
      ahead.announcedTo = 0;
    }
    const watchesSocket = this.wait.isUnbounded && parser.pendingBytes <= blockedBytesMax;
    if (!this.wait.awaitsClient && !watchesSocket) this.pauseReading();
    else if (parser.error !== null) {
      this.refuse(null, parser.error);
      this.closeAfterReplies();
    } else if (this.input.hasEnded) this.inputEnded();
    else if (this.readingPaused) {
      this.readingPaused = false;
      this.transport.resume();
    }
    this.memory.count(this.wait);
  }

  private pauseReading(): void {
    if (this.readingPaused) return;
    this.readingPaused = true;
    this.transport.pause();
  }

  /** True if all received commands have been answered and the replies passed to the socket. */
  get quiet(): boolean {
    const { parser, writer } = this;
    return this.wait.isRunning && this.idle && parser.pendingBytes + writer.pending === 0;
  }

  submitExec(transaction: Transaction, watches: WatchToken[]): boolean {
    this.order.submitted++;
    try {
      const commands = checkedAgain(this.server, this, transaction.commands);
      this.server.engine.exec(this, commands, watches, this.diskWait);
    } catch (error) {
      this.order.submitted--;
      throw error;
    }
    if (this.diskWait.isWaiting) this.order.submitted--;
    if (transaction.local || watches.length > 0) this.awaitOrder();
    this.pauseIfBusy();
    return !this.diskWait.isWaiting;
  }

  private pauseIfBusy(): void {
    if (!this.server.engine.busy || !this.wait.isRunning) return;
    this.wait.enter("engine-busy");
    this.server.awaitEngine(this);
  }

  private awaitOrder(): void {
    if (!this.idle) this.pause("order");
  }

  parked(): void {
    this.wake();
    if (this.restricted) recheckWait(this.server, this);
  }

  denied(denial: ScriptDenial): void {
    noteScriptDenial(this.server, this, denial);
  }

  pause(reason: PauseReason): void {
    if (this.wait.isRunning) this.wait.enter(reason);
  }

  audited(record: AuditEvent): void {
    this.server.audit.wrote(this, record);
  }

  readReady(): void {
    this.wait.enter("confirmed");
    this.server.resumeAtTickEnd(this);
  }

  readRefused(): void {
    const { server } = this;
    if (this.wait.kind !== "barrier") return;
    // After a leader change, the command runs again and is sent to the new leader.
    const isRelayed = server.relays && server.cluster?.view.isStalled !== true;
    this.endWait(isRelayed ? null : noLeader);
  }

  /** Runs the next commands on the fast path. @returns false if it takes none. */
  private performFast(): boolean {
    if (this.guarded || this.server.guardsAll || this.relay?.isInTransaction === true) return false;
    if (!this.fast.run(this.restricted, this.tracked)) return false;
    if (!this.idle) this.pauseIfBusy();
    return true;
  }

  /** @returns false if no complete command has been received. */
  private performNext(): boolean {
    this.ahead.announceGets();
    if (!this.parser.next()) return false;
    this.perform();
    return true;
  }

  private perform(): void {
    const { parser, server, args } = this;
    server.stats.commands++;
    this.totals.commands++;
    args.buffer = parser.buffer;
    args.starts = parser.starts;
    args.ends = parser.ends;
    args.first = 1;
    args.count = parser.argc - 1;
    const entry = server.table.find(parser.buffer, parser.starts[0], parser.ends[0]);
    if (this.relay?.continues(entry, args) === true) return;
    if (entry === null && isHttp(parser.buffer, parser.starts[0], parser.ends[0])) this.kill();
    else if (entry === null) this.refuse(null, unknownCommand(parser));
    else if (!arityFits(entry.arity, args.count)) this.refuse(entry, arityText(entry.name));
    else if (this.guarded || server.guardsAll || !isPlainData(entry)) this.guard(entry, args);
    else {
      this.lastCommand = entry.name;
      const isChecked = this.restricted || server.isDivided;
      const text = isChecked ? plainRefusal(server, this, entry, args) : null;
      if (text === null) this.performData(entry, args, this.session.db);
      else this.reject(entry, text);
    }
  }

  /** Runs a command with all checks. `args` begin after its name. */
  private guard(entry: TableEntry, args: Args): void {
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
    if (isPaused(server, session, found, args)) {
      this.waitWith("client-pause", found, args);
      server.pause.add(this);
      return;
    }
    this.lastCommand = found.name;
    if (session.replies === "skip" && !this.beginSkip(found, args)) return;
    const { transaction } = session;
    const isLost = needsLostWatches(session, found);
    const relays = server.relays && !isLost;
    if (relays) this.relay ??= new ClientRelay(this, server);
    if (relays && this.relay?.needs(found, args)) this.sendToLeader(this.relay, found, args);
    else if (isLost && found.name === "exec") this.refuse(found, watchesLost);
    else if (transaction !== null && isQueued(found)) this.queue(transaction, found, args);
    else if (found.spec !== null) this.performData(found, args, session.db);
    else this.performServer(found, args);
    if (this.skipping) this.endSkip();
    if (this.tracked && this.wait.command === null) endCaching(session, found.name);
  }

  async synchronize(): Promise<void> {
    if (!this.server.relays || this.session.localReads) return;
    this.relay ??= new ClientRelay(this, this.server);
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
    else if (!this.idle && !relay.inFlight) this.waitWith("order", entry, args);
    else if (!relay.ready()) this.waitWith("leader", entry, args);
    else relay.submit(entry, args);
  }

  private waitWith(reason: PauseReason, entry: TableEntry, args: Args): void {
    if (!this.ending) this.wait.enter(reason, waitingCommand(this.server.table, entry, args));
  }

  private performData(entry: TableEntry, args: Args, db: number): void {
    // CLIENT CACHING must still be valid when the command runs, and a query must be able to wait.
    if (!this.idle && ((this.tracked && this.guarded) || entry.spec!.readKind === "search")) {
      this.waitWith("order", entry, args);
      return;
    }
    entry.stats.calls++;
    const { engine } = this.server;
    const { diskWait } = this;
    const spec = specFor(entry, args);
    const isWrite = entry.isWrite || spec !== entry.spec;
    const isRead = !isWrite || (this.idle && engine.changesNothing(this, spec, db, args, diskWait));
    if (!isRead) this.submit(entry, args, db, spec);
    else if (!this.mayRead()) {
      entry.stats.calls--;
      this.waitWith("barrier", entry, args);
    } else if (this.idle) this.read(entry, args, db, diskWait);
    else {
      engine.prepareRead(this, spec, db, args, this.scriptUser, diskWait);
      if (!diskWait.isWaiting) this.order.deferRead(entry, copyArgs(args), db);
      this.boundDeferred();
    }
    if (diskWait.isWaiting) this.awaitDisk(entry, args);
  }

  /** The command has had no effect. It runs again, with all checks. */
  private awaitDisk(entry: TableEntry, args: Args): void {
    entry.stats.calls--;
    this.waitWith("disk", entry, args);
  }

  /** If false, `readReady` is called later. It reads two clocks, so a pipeline checks once. */
  private mayRead(): boolean {
    if (this.confirmed || this.session.localReads) return true;
    this.confirmed = this.server.engine.mayRead(this);
    return this.confirmed;
  }

  private submit(entry: TableEntry, args: Args, db: number, spec: CommandSpec): void {
    this.order.submitted++;
    const isNoted = this.tracked && notes(this.session, entry);
    if (isNoted) this.server.tracking.noteLater(this, entry, copyArgs(args));
    try {
      if (spec.waits !== undefined) this.memory.requireRoomToWait(args);
      this.server.engine.write(this, spec, db, args, this.scriptUser, this.diskWait);
      if (this.diskWait.isWaiting) this.order.submitted--;
    } catch (error) {
      this.order.submitted--;
      const text = this.server.writeFailed(this, entry, args, error);
      this.answer((reply) => reply.error(text));
    }
    if (isNoted && this.order.isAnswered) this.server.tracking.noteAnswered(this);
    if (isNoted) this.awaitOrder();
    // Later commands run after the reply, which may take arbitrarily long.
    if (spec.waits !== undefined && !this.idle) this.wait.enter("blocked");
    this.pauseIfBusy();
  }

  private read(entry: TableEntry, args: Args, db: number, wait?: DiskWait): void {
    if (this.tracked) this.server.tracking.noteRead(this, entry, args);
    if (runRead(this.server, this, entry, args, db, wait)) this.order.timer.answered++;
  }

  private boundDeferred(): void {
    if (this.order.isFull || this.relay?.inFlight === true) this.awaitOrder();
  }

  private answerDue(): void {
    for (let item = this.order.nextReady(); item !== null; item = this.order.nextReady()) {
      if (item.recorded !== null) item.recorded.replay(this.writer);
      else this.read(item.entry!, item.args!, item.db);
      this.order.timer.record(item.arrival);
    }
  }

  /** Writes an error in order. Aborts an open transaction, or discards it if EXEC fails. */
  private refuse(entry: TableEntry | null, reason: string): void {
    if (entry !== null) entry.stats.rejected++;
    const isExec = entry?.name === "exec";
    const text = isExec ? execRefusal(reason) : reason;
    failTransaction(this.session, isExec);
    if (isExec) this.refresh();
    this.server.countError(null, text);
    if (this.session.replies === "skip") this.session.replies = "on";
    else this.answer((reply) => reply.error(text));
  }

  private answer(write: (reply: Reply) => void, argumentBytes = 0): void {
    if (this.idle) {
      write(this.writer);
      return;
    }
    this.order.deferReply(write, this.writer.resp3, argumentBytes);
    this.boundDeferred();
  }

  private queue(transaction: Transaction, entry: TableEntry, args: Args): void {
    const text = this.server.queue(this, transaction, entry, args);
    if (text !== null) this.refuse(entry, text);
    else this.answer((reply) => reply.queued());
  }

  private performServer(entry: TableEntry, args: Args): void {
    const reads = isReadingExec(entry, this.session);
    const isWatched = entry.name === "exec" && this.session.watches.length > 0;
    const waits = reads || isWatched || this.relay?.inFlight === true;
    if (!this.idle && (waits || runsInOrder(this.server, this.session, entry))) {
      this.waitWith("order", entry, args);
      return;
    }
    if (reads && !this.mayRead()) {
      this.waitWith("barrier", entry, args);
      return;
    }
    entry.stats.calls++;
    if (entry.server!.when === "at-once")
      this.answer((reply) => this.server.run(this, entry, args, reply), args.totalBytes);
    else if (this.ahead.prepareKeys(entry, args)) {
      const pending = this.server.run(this, entry, args, this.writer);
      if (pending !== null) this.awaitPromise(pending, entry.flags.has("blocking"));
    }
    if (this.diskWait.isWaiting) this.awaitDisk(entry, args);
  }

  private awaitPromise(pending: Promise<void>, mayWaitForever = false): void {
    this.wait.enter(mayWaitForever ? "unbounded-promise" : "promise");
    const done = () => {
      this.wait.enter("settled");
      if (this.isRevoked) this.closeAfterReplies();
      this.server.resumeAtTickEnd(this);
      this.wake();
    };
    pending.then(done, done);
  }

  /** CLIENT REPLY SKIP: discards this command's reply. Returns false if the command must wait. */
  private beginSkip(entry: TableEntry, args: Args): boolean {
    if (!this.idle) {
      this.waitWith("order", entry, args);
      return false;
    }
    this.session.replies = "on";
    this.skipping = true;
    this.writer.muted = true;
    return true;
  }

  private endSkip(): void {
    if (!this.skipping) return;
    this.awaitOrder();
    if (!this.wait.isRunning) return;
    this.skipping = false;
    this.mute(this.session.replies !== "on");
    this.refresh();
  }
}
