/**
 * The leader's side: the messages of one term, and the followers that read them. Nothing is encoded
 * while no follower reads, except at the beginning of the term, which is kept for the followers
 * that are still finishing the previous one. `group-messages.ts` describes the whole design.
 *
 * A follower learns of every message from its first one on, or its stream is closed. Hazard: a slow
 * follower must neither fill this node's memory nor stop the publishers. They wait for it for a
 * second at a time, and writes that were already accepted cannot wait at all. A full queue
 * therefore omits the messages of busy channels, and the follower disconnects their subscribers.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Term } from "../../../replica/api/peer-api.ts";
import type { MessageKind } from "../../redis/cluster-api.ts";
import type { ServerContext } from "../../redis/context.ts";
import type { PeerStream, StreamEvents } from "../stream.ts";
import { BatchWriter, feedTypes, frameOf, numberIn, setHead, thinOut } from "./format.ts";

/** How long the messages are kept from the beginning of a term. */
export const beginningMs = 5000;
/** Publishers wait while more than this is queued for a follower. */
const congestedBytes = 4 << 20;
/** They stop waiting after this time, because a burst can take minutes to cross a slow link. */
const congestedMsMax = 1000;
const confirmationRetryMs = 100;
/** The limit on a queue, unless the node has so little memory that a lower one applies. */
const queuedBytesMax = 256 << 20;
/** If a full queue grows by this much, although busy channels are omitted, its stream is closed. */
const overflowBytesMax = 4 << 20;

type Server = Pick<ServerContext, "host" | "engine" | "cluster" | "flushRelayed">;

/** Frames that have not been sent. */
class Backlog {
  frames: Buffer[] = [];
  bytes = 0;

  add(frames: readonly Buffer[]): void {
    for (const frame of frames) {
      this.frames.push(frame);
      this.bytes += frame.length;
    }
  }
}

class Reader extends Backlog implements StreamEvents {
  /** Since when the queue has exceeded `congestedBytes`, on the monotonic clock, or null. */
  congestedSinceMs: number | null = null;
  /** What has been added since the queue became full, or null if it has room. */
  overflow: { bytes: number; readonly channels: Map<string, number> } | null = null;
  readonly stream: PeerStream;
  private readonly owner: TermStream;

  constructor(owner: TermStream, stream: PeerStream) {
    super();
    this.owner = owner;
    this.stream = stream;
  }

  /** The queue may exceed its limit once, so that a message of any size can pass. */
  addUpTo(bytesMax: number, frame: Buffer): void {
    const { bytes } = this;
    if (frame[0] !== feedTypes.batch) this.add([frame]);
    else if (bytes <= bytesMax) {
      this.overflow = null;
      this.add([frame]);
    } else {
      this.overflow ??= { bytes: 0, channels: new Map() };
      this.add(thinOut(frame, this.overflow.channels));
      this.overflow.bytes += this.bytes - bytes;
    }
  }

  send(nowMs: number): void {
    const { frames, stream } = this;
    let count = 0;
    for (; count < frames.length && !stream.congested; count++) {
      this.bytes -= frames[count].length;
      stream.send(frames[count]);
    }
    frames.splice(0, count);
    this.congestedSinceMs = this.bytes > congestedBytes ? (this.congestedSinceMs ?? nowMs) : null;
  }

  message(marker: Buffer): void {
    this.stream.consumed(marker.length);
    const echo = frameOf(feedTypes.marker, numberIn(marker));
    const answer = (): void => this.owner.answer(this, echo);
    if (this.owner.confirm(answer)) answer();
  }

  writable(): void {
    this.owner.answer(this, null);
  }

  closed(): void {
    this.owner.forget(this);
  }
}

export class TermStream {
  readonly term: Term;
  /** False once the term has ended, and nothing can be added. */
  isOpen = true;
  /** The last entry of the term, once the stream has ended with all of its messages. */
  last: number | null = null;
  private readonly server: Server;
  private readonly onRoom: () => void;
  private readonly writer = new BatchWriter();
  private readonly readers = new Set<Reader>();
  /** All frames so far, or null once they are no longer kept. */
  private beginning: Backlog | null = null;

  /**
   * @param isWhole - False if this node has applied entries of the term before this call.
   * @param onRoom - Called when `isCongested` may have become false.
   */
  constructor(server: Server, term: Term, isWhole: boolean, onRoom: () => void) {
    this.server = server;
    this.term = term;
    this.onRoom = onRoom;
    if (!isWhole) return;
    this.beginning = new Backlog();
    server.host.later(beginningMs, () => {
      this.beginning = null;
    });
  }

  /** True if a new reader can still get all messages of the term. */
  get hasBeginning(): boolean {
    return this.beginning !== null;
  }

  get hasReaders(): boolean {
    return this.readers.size > 0;
  }

  get isCongested(): boolean {
    if (this.writer.bytes > congestedBytes) return true;
    for (const { congestedSinceMs } of this.readers)
      if (congestedSinceMs !== null && this.nowMs - congestedSinceMs < congestedMsMax) return true;
    return false;
  }

  private get nowMs(): number {
    return this.server.host.clock.monotonicMs();
  }

  private get bytesMax(): number {
    return Math.min(queuedBytesMax, this.server.engine.memoryLimits.temporaryMax);
  }

  /** The message is sent at the end of the tick, when its entry has been applied completely. */
  add(kind: MessageKind, channel: string, message: Buffer): void {
    const { writer } = this;
    if (writer.bytes > 4 * this.bytesMax) this.dropAll("too many messages were published at once");
    if (this.readers.size === 0 && this.beginning === null) return;
    if (writer.bytes === 0) this.server.host.tick(this.flush);
    writer.add(kind, channel, message);
  }

  private readonly flush = (): void => {
    if (this.writer.bytes === 0) return;
    // A reply with an old value must not follow the message that announces the new one. A term may
    // end inside an entry, where no reply can be sent.
    if (this.isOpen && this.hasReaders) this.server.flushRelayed();
    if (this.writer.bytes > congestedBytes) this.onRoom();
    const batches = this.writer.take();
    for (const batch of batches) setHead(batch, feedTypes.batch, this.server.engine.appliedIndex);
    this.append(batches);
  };

  private append(frames: readonly Buffer[]): void {
    const { bytesMax, nowMs } = this;
    if (this.beginning !== null && this.beginning.bytes > bytesMax / 4) this.beginning = null;
    this.beginning?.add(frames);
    for (const reader of this.readers) {
      for (const frame of frames) reader.addUpTo(bytesMax, frame);
      if ((reader.overflow?.bytes ?? 0) <= overflowBytesMax) reader.send(nowMs);
      else this.drop(reader, "this node was too slow to receive messages");
    }
  }

  /** All frames so far, for this node's own subscribers. Null if they are no longer kept. */
  fromBeginning(): readonly Buffer[] | null {
    this.flush();
    return this.beginning?.frames ?? null;
  }

  /** Sends the messages from now on, or all of them if `isContinued`. */
  attach(stream: PeerStream, isContinued: boolean): void {
    const reader = new Reader(this, stream);
    stream.events = reader;
    reader.add([frameOf(feedTypes.start, 0)]);
    if (isContinued) reader.add(this.beginning?.frames ?? []);
    this.readers.add(reader);
    reader.send(this.nowMs);
  }

  /**
   * Checks, like a read, that no later term has published anything.
   * @param later - If this returns false, it is called once the check has succeeded, if ever.
   */
  confirm(later: () => void): boolean {
    const { engine, host, cluster } = this.server;
    const again = (): void => {
      if (!this.isOpen) return;
      if (cluster?.view.isCutOff === true) this.dropAll("the leader is cut off");
      else if (this.confirm(later)) later();
    };
    const readRefused = (): void => void host.later(confirmationRetryMs, again);
    return this.isOpen && engine.mayRead({ readReady: later, readRefused });
  }

  /** Continues to send to a reader, after queueing a marker behind all messages so far. */
  answer(reader: Reader, marker: Buffer | null): void {
    if (marker !== null && this.isOpen) {
      this.flush();
      reader.add([marker]);
    }
    reader.send(this.nowMs);
    if (reader.bytes <= congestedBytes) this.onRoom();
  }

  /** @param last - The term's last entry, or null if some of its messages may be missing. */
  end(last: number | null): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.last = last;
    if (last === null) {
      this.dropAll("the leader has failed");
      return;
    }
    this.flush();
    this.append([frameOf(feedTypes.end, last)]);
  }

  private dropAll(reason: string): void {
    this.writer.take();
    this.beginning = null;
    for (const reader of this.readers) this.drop(reader, reason);
  }

  private drop(reader: Reader, reason: string): void {
    reader.stream.close(new StrongroomError("PEER_UNREACHABLE", reason));
    this.forget(reader);
  }

  forget(reader: Reader): void {
    this.readers.delete(reader);
    this.onRoom();
  }
}
