/**
 * Delivers the frames of one term's stream in order. A burst is spread over several turns, and the
 * stream's window limits how many frames wait.
 *
 * Hazard: a READONLY client reads this node's own data, and must find the write that a message has
 * announced. Such a node therefore holds each batch until it has applied what the leader had. It
 * stops doing so while it lags, because its other clients read from the leader.
 * @module
 */
import type { StrongroomError } from "../../../base/errors.ts";
import type { ServerContext } from "../../redis/context.ts";
import type { PeerStream, StreamEvents } from "../stream.ts";
import { checkFrame, deliverMessage, feedTypes, headBytes, numberIn } from "./format.ts";

const holdMsMax = 1000;
const holdStepMs = 1;

interface InboxEvents {
  marker(number: number): void;
  /** Called after the last message of the term. */
  ended(last: number): void;
  /** Called instead if the stream breaks off. */
  lost(reason: string): void;
}

export class Inbox implements StreamEvents {
  /** True once the whole term has been received, even if it has not been delivered. */
  hasEnd = false;
  private readonly server: ServerContext;
  private readonly stream: PeerStream;
  private readonly events: InboxEvents;
  private frames: Buffer[] = [];
  /** The position of the next message in the first frame. */
  private at = headBytes;
  /** Since when this node has been behind the batches, or null if it is not. */
  private behindSinceMs: number | null = null;

  constructor(server: ServerContext, stream: PeerStream, events: InboxEvents) {
    this.server = server;
    this.stream = stream;
    this.events = events;
  }

  /** Delivers the batches among these frames at once. */
  static deliverAll(server: ServerContext, frames: readonly Buffer[]): void {
    for (const frame of frames)
      for (let at = headBytes; at < frame.length;) at = deliverMessage(server, frame, at);
  }

  message(bytes: Buffer): void {
    checkFrame(bytes);
    if (bytes[0] === feedTypes.end) {
      this.hasEnd = true;
      // The former leader may be waiting for this in order to stop.
      this.stream.close();
    }
    if (this.frames.push(Buffer.from(bytes)) === 1) this.deliver();
  }

  private readonly deliver = (): void => {
    const { pubsub, engine, host } = this.server;
    for (let [frame] = this.frames; frame !== undefined; [frame] = this.frames) {
      if (frame[0] === feedTypes.batch && this.holds(numberIn(frame))) {
        host.later(holdStepMs, this.deliver);
        return;
      }
      while (this.at < frame.length && !pubsub.isTurnLong)
        this.at = deliverMessage(this.server, frame, this.at);
      if (this.at < frame.length) {
        void engine.nextTurn().then(this.deliver);
        return;
      }
      this.at = headBytes;
      this.frames.shift();
      this.stream.consumed(frame.length);
      if (frame[0] === feedTypes.marker) this.events.marker(numberIn(frame));
      else if (frame[0] === feedTypes.end) this.events.ended(numberIn(frame));
    }
  };

  /** Once the time is up, nothing is held until this node has caught up with a batch. */
  private holds(index: number): boolean {
    const { engine, host, cluster, hasLocalReaders } = this.server;
    if (!hasLocalReaders || cluster?.view.mayReadLocally !== true || engine.appliedIndex >= index) {
      this.behindSinceMs = null;
      return false;
    }
    const nowMs = host.clock.monotonicMs();
    this.behindSinceMs ??= nowMs;
    return nowMs - this.behindSinceMs < holdMsMax;
  }

  closed(error: StrongroomError | null): void {
    this.events.lost(`messages from the leader were lost: ${error?.message ?? "it has stopped"}`);
  }

  close(): void {
    this.frames = [];
  }
}
