// Format between nodes of one cluster. A node tells its version in the greeting. Integers are
// big-endian.
//
//   offset  size  field
//        0     4  length  of the payload, at most 1 GiB
//        4     1  type
//        5     4  stream  chosen by the node that connected, from 1 up; 0 for the connection itself
//        9     n  payload
/**
 * Splits a connection between two nodes into streams of messages. Hazard: a declared length must
 * not cause an allocation, so memory grows only as bytes arrive.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";

export const frameTypes = {
  /** First frame of a connection: a `Greeting`. */
  greeting: 1,
  /** Opens a stream. Payload: the service u8, then its request. */
  open: 2,
  message: 3,
  /** Ends a stream in both directions. Payload: empty, or an error. */
  close: 4,
  /** Allows the other side to send more on a stream. Payload: bytes u32. */
  credit: 5,
  /** Requests a `pong`, to check that the other side is still responding. */
  ping: 6,
  pong: 7,
  /** Proves that the sender has further peer keys. Payload: one `PeerTls.proof` for each. */
  proofs: 8,
  /** Replaces the greeting, to continue a link. Payload: its current `LinkSocket.name`. */
  resume: 9,
  /** The sender's further frames follow on the connection that has resumed the link. */
  moved: 10,
} as const;
export type FrameType = (typeof frameTypes)[keyof typeof frameTypes];

const frameHeaderBytes = 9;
/** The largest messages come from PUBLISH. */
const payloadBytesMax = 1 << 30;

const nothing = Buffer.alloc(0);

/** @param payload - Valid during the call. */
type OnFrame = (type: number, stream: number, payload: Buffer) => void;

/** Finds the frames in received bytes. */
export class FrameReader {
  private readonly onFrame: OnFrame;
  /** `held[0, heldBytes)` is an incomplete frame. */
  private held = nothing;
  private heldBytes = 0;

  constructor(onFrame: OnFrame) {
    this.onFrame = onFrame;
  }

  /** @throws PEER_REFUSED for a frame that no version sends. */
  receive(chunk: Buffer): void {
    let at = 0;
    while (at < chunk.length) {
      const hasHeader = this.heldBytes === 0 && chunk.length - at >= frameHeaderBytes;
      const end = hasHeader ? at + frameBytesAt(chunk, at) : Infinity;
      if (end <= chunk.length) this.deliver(chunk, at, end);
      at = end <= chunk.length ? end : this.hold(chunk, at);
    }
  }

  /** Adds to the incomplete frame, and delivers it if possible. @returns the next position. */
  private hold(chunk: Buffer, at: number): number {
    const end = Math.min(chunk.length, at + this.heldFrameBytes - this.heldBytes);
    const bytes = this.heldBytes + end - at;
    if (bytes > this.held.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(this.heldFrameBytes, 4 * bytes));
      this.held.copy(larger, 0, 0, this.heldBytes);
      this.held = larger;
    }
    const { held } = this;
    this.heldBytes += chunk.copy(held, this.heldBytes, at, end);
    if (bytes < this.heldFrameBytes) return end;
    this.heldBytes = 0;
    if (held.length > 2 * blockBytes) this.held = nothing;
    this.deliver(held, 0, bytes);
    return end;
  }

  /** The size of the incomplete frame, or of its header while the length is unknown. */
  private get heldFrameBytes(): number {
    return this.heldBytes < frameHeaderBytes ? frameHeaderBytes : frameBytesAt(this.held, 0);
  }

  private deliver(buffer: Buffer, at: number, end: number): void {
    const payload = buffer.subarray(at + frameHeaderBytes, end);
    this.onFrame(buffer[at + 4], buffer.readUInt32BE(at + 5), payload);
  }
}

function frameBytesAt(buffer: Buffer, at: number): number {
  const length = buffer.readUInt32BE(at);
  if (length > payloadBytesMax) throw new StrongroomError("PEER_REFUSED", "a frame is too long");
  return frameHeaderBytes + length;
}

/** @param written - Called once these bytes and all earlier ones are no longer needed. */
type Write = (bytes: Buffer, written?: () => void) => void;

/** Collects the frames of a tick, so that they are encrypted and sent together. */
export class FrameWriter {
  private readonly write: Write;
  private readonly free: Buffer[] = [];
  private block: Buffer = nothing;
  /** `block[from, at)` is not written yet. */
  private from = 0;
  private at = 0;

  constructor(write: Write) {
    this.write = write;
  }

  /** @param parts - Short parts are copied. The caller must not modify long parts afterwards. */
  add(type: FrameType, stream: number, ...parts: readonly Uint8Array[]): void {
    let length = 0;
    for (const part of parts) length += part.length;
    this.room(frameHeaderBytes);
    this.block.writeUInt32BE(length, this.at);
    this.block[this.at + 4] = type;
    this.block.writeUInt32BE(stream, this.at + 5);
    this.at += frameHeaderBytes;
    for (const part of parts) this.copy(part);
  }

  private copy(part: Uint8Array): void {
    if (part.length >= longBytes) {
      this.flush();
      this.write(Buffer.from(part.buffer, part.byteOffset, part.length));
      return;
    }
    this.room(part.length);
    this.block.set(part, this.at);
    this.at += part.length;
  }

  private room(bytes: number): void {
    if (this.block.length - this.at >= bytes) return;
    const { block, free } = this;
    this.flush(() => free.length < freeBlocksMax && free.push(block));
    this.block = free.pop() ?? Buffer.allocUnsafeSlow(blockBytes);
    this.from = this.at = 0;
  }

  flush(written?: () => void): void {
    if (this.at === this.from) return;
    const bytes = this.block.subarray(this.from, this.at);
    this.from = this.at;
    this.write(bytes, written);
  }
}

const blockBytes = 64 * 1024;
const freeBlocksMax = 8;
/** A part of this size is sent without a copy. */
export const longBytes = 32 * 1024;
