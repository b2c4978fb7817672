/**
 * One connection without its socket: receives bytes and writes replies. Hazard: a client that sends
 * faster than it is served, or never reads, would fill the memory. The connection then stops
 * parsing, and its socket stops reading. While the client does not read its replies, the socket
 * reads on, up to a limit.
 * @module
 */
import { detachBuffer } from "../../../base/bytes.ts";
import type { BufferPool } from "../../../resp/pool.ts";
import type { CommandSpec } from "../../../state/commands/command.ts";
import {
  type ConnectionServer,
  type PauseReason,
  pauseReasons,
  type Transport,
} from "../connection-api.ts";
import type { ClientMemory, TableEntry } from "../context.ts";
import type { WaitEnd } from "../engine-api.ts";
import { outputBytesHard } from "../output-limits.ts";
import { Dispatcher } from "./dispatcher.ts";
import { subscriptions } from "./session.ts";
import { WaitingInput } from "./waiting-input.ts";

const { running, order, output, promised, barrier, ended, blocked } = pauseReasons;

/** Unread output in bytes at which the connection stops serving commands until the client reads. */
export const outputBytesHigh = 1024 * 1024;

/**
 * Received bytes that a blocked connection keeps. Below this limit its socket continues to read,
 * because a socket that does not read cannot see that the client is gone.
 */
const blockedBytesMax = 64 * 1024;

/** Two pipelined GETs take at least 40 bytes. */
const aheadBytesMin = 40;

export class Connection extends Dispatcher {
  readonly relayed: boolean;
  private readonly transport: Transport;
  private parsing = false;
  private readingPaused = false;
  /** In the server's list of connections to flush at the end of the tick. */
  private listed = false;
  /** Unread output in bytes after the previous reply. */
  private level = 0;
  /** Monotonic ms at which the output exceeded the soft limit; 0 if it is below. */
  private softSinceMs = 0;
  private broken = false;
  private readonly input = new WaitingInput();
  /** A reply exceeded the hard limit while it was written. Nothing more is sent. */
  private overLimit = false;
  /** `sentMark` of the transport at the last check, at most a second ago. */
  private sentMark = 0;
  /** Position in the parser's chunk up to which GETs were announced to the engine. */
  private announcedTo = 0;
  /** `announced` has already looked at the bytes of the next `receive`. */
  private looked = false;

  constructor(server: ConnectionServer, transport: Transport, id: number, pool: BufferPool) {
    super(server, id, pool);
    this.transport = transport;
    this.relayed = transport.relayed === true;
  }

  get address(): string {
    return this.transport.address;
  }
  get localAddress(): string {
    return this.transport.localAddress;
  }
  get unix(): boolean {
    return this.transport.unix;
  }
  get fd(): number {
    return this.transport.fd;
  }
  get stats(): ClientMemory {
    const { parser, writer, order, waiting } = this;
    return {
      queryBytes: parser.pendingBytes,
      queryRoomBytes: parser.spareBytes,
      argumentBytes: waiting === null ? 0 : waiting.args.buffer.length,
      outputBytes: writer.pending + this.transport.unsentBytes,
      replyBytes: writer.pending,
      inFlight: order.submitted - order.completed,
      reading: !this.readingPaused,
    };
  }

  /**
   * Announces bytes that `receive` will get soon. Other connections may announce theirs in between.
   * @returns false if no further bytes should be announced first.
   */
  announced(chunk: Buffer, start: number, end: number): boolean {
    const { prefetch } = this.server;
    if (this.parser.pendingBytes > 0 || !this.readsAtOnce) return true;
    this.announcedTo = prefetch.look(chunk, start, end, this.session.db);
    this.looked = true;
    return !prefetch.full;
  }

  /** True if a read would run at once. */
  private get readsAtOnce(): boolean {
    return this.pausedBy === running && this.idle && !this.guarded && !this.server.guardsAll;
  }

  /** Processes bytes from the socket. They are valid during the call. */
  receive(chunk: Buffer, start: number, end: number): void {
    this.server.prefetch.announce();
    if (!this.looked) this.announcedTo = 0;
    this.looked = false;
    if (this.closed) return;
    this.server.refreshClock();
    this.activeMs = this.server.nowMs;
    if (this.pausedBy === output || this.input.bytes > 0) {
      this.hold(chunk, start, end);
      return;
    }
    this.parser.feed(chunk, start, end);
    this.listed = true;
    this.proceed();
    this.listed = false;
    if (this.writer.pending > 0 || this.pausedBy === ended) this.flush();
  }

  /**
   * Keeps bytes of a client that does not read its replies. Commands still run while the waiting
   * replies take less memory than the waiting commands.
   */
  private hold(chunk: Buffer, start: number, end: number): void {
    const { input, parser } = this;
    const { waitingBytesMax, queryBytesMax } = this.server.limits;
    input.add(chunk, start, end);
    if (input.bytes + parser.pendingBytes > Math.min(waitingBytesMax, queryBytesMax))
      this.disconnect("it sent too many commands without reading the replies");
    else if (this.transport.unsentBytes <= input.bytes) this.resume(output);
  }

  /** Closes the connection because of a limit, and reports the reason. */
  private disconnect(reason: string): void {
    this.server.host.disconnected(this.address, reason);
    this.kill();
  }

  /** Called by the server at the end of a tick. */
  flush(): void {
    this.listed = false;
    if (this.closed || this.enforceOutputLimit()) return;
    if (this.writer.pending > 0) {
      this.activeMs = this.server.nowMs;
      this.transport.flush();
    }
    this.level = this.transport.unsentBytes;
    if (this.pausedBy === ended && this.idle) this.transport.end();
  }

  /** Called when the socket has sent all bytes. */
  drained(): void {
    this.relay?.drained();
    this.resume(output);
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
    this.closed = true;
    this.relay?.close();
    if (this.pausedBy === blocked) this.unblock("closed");
    this.pausedBy = ended;
    this.writer.close();
    this.order.clear();
    if (this.waiting !== null) detachBuffer(this.waiting.args.buffer);
    for (const { args } of this.session.transaction?.commands ?? []) detachBuffer(args.buffer);
    this.waiting = this.session.transaction = null;
    this.session.watches = [];
    this.input.clear();
    if (!this.parsing) this.parser.close();
    this.server.forget(this);
  }

  /** Called by the server at the end of a tick. Resumes if the awaited event has occurred. */
  turn(): void {
    const { pausedBy } = this;
    if (pausedBy === promised ? this.passed : pausedBy === barrier && this.passed && this.idle)
      this.resume(pausedBy);
    else if ((pausedBy === order || pausedBy === blocked) && this.idle) this.resume(pausedBy);
  }

  /** Resumes if the parser is paused for this reason. */
  resume(from: PauseReason): void {
    if (this.closed || this.pausedBy !== from) return;
    this.pausedBy = running;
    if (from === promised) this.passed = false;
    const { waiting } = this;
    this.waiting = null;
    if (waiting !== null) this.runWaiting(waiting);
    this.endSkip();
    this.proceed();
    this.wake();
  }

  /** True if reads or replies wait for pending writes. */
  get hasDeferredReads(): boolean {
    return this.order.waiting > 0;
  }

  failed(spec: CommandSpec | null, text: string): void {
    const { entryOf, table } = this.server;
    const entry = spec === null ? table.byName("exec") : entryOf.get(spec);
    this.server.countError(entry ?? null, text);
  }

  completed(count: number): void {
    this.answered(count);
    if (this.order.waiting > 0) this.answerDue();
    if (this.closed) return;
    const { pausedBy } = this;
    if ((pausedBy === order || pausedBy === barrier || pausedBy === blocked) && this.idle)
      this.server.resumeAtTickEnd(this);
    this.wake();
  }

  get blocked(): boolean {
    return this.server.engine.blocked.has(this);
  }

  unblock(end: WaitEnd, done?: (ended: boolean) => void): boolean {
    return this.server.engine.blocked.end(this, end, done);
  }

  wake(): void {
    if (this.closed) return;
    if (this.enforceOutputLimit()) return;
    const unread = this.writer.pending + this.transport.unsentBytes;
    this.level = unread;
    if (this.listed || (unread === 0 && this.pausedBy !== ended)) return;
    this.listed = true;
    this.server.flushAtTickEnd(this);
  }

  /**
   * Checks whether a reply exceeds the hard limit while it is written, as a single MGET or EXEC
   * can. The connection is closed later, because its command is still running.
   */
  overflows(bytes: number): boolean {
    const { hardBytes } = this.server.outputLimits.of(this.listens);
    if (hardBytes === 0 || bytes + this.transport.unsentBytes < hardBytes) return false;
    if (!this.overLimit && !this.closed) {
      this.overLimit = true;
      this.pausedBy = ended;
      this.waiting = null;
      this.server.flushAtTickEnd(this);
    }
    return true;
  }

  /** Closes the connection if it has too much unread output. @returns whether it is closed. */
  enforceOutputLimit(): boolean {
    const unread = this.writer.pending + this.transport.unsentBytes;
    if (!this.closed && !this.overLimit && unread < this.server.outputLimits.leastBytes)
      this.softSinceMs = 0;
    else if (!this.closed && (this.overLimit || this.exceeds(unread)))
      this.disconnect("its unread output exceeds client-output-buffer-limit");
    return this.closed;
  }

  /**
   * Called once per second. Closes the connection if no bytes were received or sent since
   * `sinceMs`. A client that waits for a reply, or slowly reads a long one, is not idle.
   */
  endIfIdle(sinceMs: number): void {
    const { sentMark } = this.transport;
    const { pausedBy } = this;
    const waits = !this.idle || (pausedBy !== running && pausedBy !== output && pausedBy !== ended);
    if (sentMark !== this.sentMark) {
      this.sentMark = sentMark;
      this.activeMs = this.server.nowMs;
    }
    if (!waits && !this.listens && this.activeMs < sinceMs) this.kill();
  }

  private get listens(): boolean {
    return this.session.monitor || subscriptions(this.session) > 0;
  }

  private exceeds(unread: number): boolean {
    const { hardBytes, softBytes, softSeconds } = this.server.outputLimits.of(this.listens);
    if (hardBytes > 0 && unread >= hardBytes) return true;
    if (hardBytes === 0 && this.level > outputBytesHard && unread > this.level) return true;
    if (softBytes === 0 || unread < softBytes) {
      this.softSinceMs = 0;
      return false;
    }
    const now = this.server.host.clock.monotonicMs();
    if (this.softSinceMs === 0) this.softSinceMs = now;
    return now - this.softSinceMs > softSeconds * 1000;
  }

  /**
   * Replies to a read that failed. If a part of the reply is written, the client would take the
   * error for an element of it, so the connection is closed.
   * @param pending - Output before the command.
   */
  protected failRead(entry: TableEntry, error: unknown, pending: number): void {
    const text = this.server.errorText(error);
    this.server.countError(entry, text);
    if (this.writer.pending === pending) this.writer.error(text);
    else this.kill();
  }

  closeAfterReplies(): void {
    if (this.pausedBy === ended) return;
    if (this.pausedBy === blocked) this.unblock("closed");
    this.pausedBy = ended;
    this.waiting = null;
    this.pauseReading();
    this.wake();
  }

  kill(): void {
    this.transport.destroy();
    this.gone();
  }

  /** Parses and runs commands until one of them pauses the parser. */
  private proceed(): void {
    if (this.parsing) return;
    this.parsing = true;
    const { parser, writer } = this;
    while (this.pausedBy === running) {
      if (parser.aheadAt >= this.announcedTo) this.lookAhead();
      if (!parser.next()) {
        const more = parser.error === null ? this.input.take() : null;
        if (more === null) break;
        parser.feed(more);
        this.announcedTo = 0;
        continue;
      }
      this.perform();
      if (writer.pending > outputBytesHigh && !this.overLimit) this.awaitOutput();
    }
    this.parsing = this.confirmed = false;
    this.relay?.flush();
    if (this.closed) {
      parser.close();
      return;
    }
    if (this.pausedBy !== running) {
      parser.detach();
      this.announcedTo = 0;
    }
    const reads = this.pausedBy === running || this.pausedBy === output;
    const keeps = this.pausedBy === blocked && parser.pendingBytes <= blockedBytesMax;
    if (!reads && !keeps) this.pauseReading();
    else if (parser.error !== null) this.endBroken(parser.error);
    else if (this.readingPaused) {
      this.readingPaused = false;
      this.transport.resume();
    }
  }

  /** Announces the next GETs to the engine, unless too few bytes follow. */
  private lookAhead(): void {
    const { parser } = this;
    const { aheadAt, aheadEnd } = parser;
    if (aheadEnd - aheadAt < aheadBytesMin || !this.readsAtOnce) return;
    const { prefetch } = this.server;
    this.announcedTo = prefetch.look(parser.ahead, aheadAt, aheadEnd, this.session.db);
    prefetch.announce();
  }

  private pauseReading(): void {
    if (this.readingPaused) return;
    this.readingPaused = true;
    this.transport.pause();
  }

  private awaitOutput(): void {
    this.transport.flush();
    if (this.transport.unsentBytes > this.input.bytes && this.pausedBy === running)
      this.pausedBy = output;
  }

  private endBroken(text: string): void {
    if (this.broken) return;
    this.broken = true;
    this.refuse(null, text);
    this.closeAfterReplies();
  }
}
