/**
 * One stream of messages between two nodes: a call, or the connection of a client. Hazard: a
 * receiver that is slower than the sender would fill its memory. The sender therefore may have only
 * `windowBytes` in flight, until the receiver reports that it has processed them.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { decodeError, encodeError } from "./errors.ts";
import { type FrameType, frameTypes } from "./frames.ts";
import type { SilenceWatch, SilenceWatcher } from "./silence.ts";

/** Bytes that may be in flight in each direction. One message may exceed it. */
export const windowBytes = 256 * 1024;

/** Receives the events of a stream. */
export interface StreamEvents {
  /** @param bytes - Valid during the call. Report them with `consumed`, now or later. */
  message(bytes: Buffer): void;
  /** The other side allows more messages after `congested` was true. */
  writable?(): void;
  /**
   * The other side or the network has ended the stream. Not called after `close`.
   * @param error - Null after an orderly end.
   */
  closed(error: StrongroomError | null): void;
}

/** The connection of a stream. */
export interface StreamLink {
  send(type: FrameType, stream: number, ...parts: readonly Uint8Array[]): void;
  forget(stream: number): void;
  /** See `PeerStream.awaitsLink`. */
  defers?(stream: number): boolean;
  readonly silence?: Pick<SilenceWatch, "add">;
}

const nothing = Buffer.alloc(0);

export class PeerStream {
  private readonly link: StreamLink;
  private readonly id: number;
  /** Replaced before the first event, unless the service rejects the request by throwing. */
  events: StreamEvents = { message: () => {}, closed: () => {} };
  private open = true;
  /** Bytes that may still be sent; below 0 after a long message. */
  private credit = windowBytes;
  /** Processed bytes that have not been reported to the other side. */
  private unreported = 0;

  constructor(link: StreamLink, id: number) {
    this.link = link;
    this.id = id;
  }

  /** True while the caller should send nothing. `writable` follows. */
  get congested(): boolean {
    return this.credit <= 0;
  }

  /**
   * True if the connection has too much unsent output, in which case `writable` follows. A service
   * with thousands of streams must ask, because their windows together exceed the memory.
   */
  awaitsLink(): boolean {
    return this.link.defers?.(this.id) === true;
  }

  /** Tells the watcher if the other node falls silent, long before the link ends. */
  watchSilence(watcher: SilenceWatcher): void {
    if (this.open) this.link.silence?.add(watcher);
  }

  /** Sends the parts as one message. Long parts must not be modified afterwards. */
  send(...parts: readonly Uint8Array[]): void {
    if (!this.open) return;
    for (const part of parts) this.credit -= part.length;
    this.link.send(frameTypes.message, this.id, ...parts);
  }

  /** Allows the other side to send this many more bytes. */
  consumed(bytes: number): void {
    this.unreported += bytes;
    if (this.unreported < windowBytes / 2 || !this.open) return;
    const report = Buffer.allocUnsafe(4);
    report.writeUInt32BE(this.unreported);
    this.unreported = 0;
    this.link.send(frameTypes.credit, this.id, report);
  }

  /** Ends the stream in both directions. The other side gets the code and the detail of `error`. */
  close(error: unknown = null): void {
    if (!this.open) return;
    this.open = false;
    const payload = error === null ? nothing : encodeError(error);
    this.link.send(frameTypes.close, this.id, payload);
    this.link.forget(this.id);
  }

  /** Called by the connection for each frame of the stream. */
  receive(type: number, payload: Buffer): void {
    if (type === frameTypes.message) this.events.message(payload);
    else if (type === frameTypes.close)
      this.end(payload.length === 0 ? null : decodeError(payload));
    else if (type === frameTypes.credit) {
      const congested = this.congested;
      this.credit += payload.readUInt32BE(0);
      if (congested && !this.congested) this.events.writable?.();
    } else throw new StrongroomError("PEER_REFUSED", `it sent frame type ${type}`);
  }

  /** Called by the connection when it is lost. */
  end(error: StrongroomError | null): void {
    if (!this.open) return;
    this.open = false;
    this.link.forget(this.id);
    this.events.closed(error);
  }
}
