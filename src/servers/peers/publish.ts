// A message for subscribers: kind u8 (0 channel, 1 shard channel) | length of the name u32 | name |
// message.
/**
 * Carries the messages of PUBLISH and SPUBLISH to the other nodes. As in Redis, messages are lost
 * if a node cannot be reached, and are ordered only per sender.
 * @module
 */
import type { MessageKind } from "../redis/cluster-api.ts";
import type { PubSub } from "../redis/context.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";
import type { PeerStream, StreamEvents } from "./stream.ts";

/** If more bytes than this are queued for a slow node, it misses the next messages. */
const waitingBytesMax = 32 << 20;
const headBytes = 5;
const nothing = Buffer.alloc(0);

/** The messages to one other node. */
export class Publisher implements StreamEvents {
  private readonly connect: () => Promise<PeerLink>;
  private stream: PeerStream | null = null;
  private connecting = false;
  private waiting: Buffer[] = [];
  private waitingBytes = 0;

  constructor(connect: () => Promise<PeerLink>) {
    this.connect = connect;
  }

  send(kind: MessageKind, channel: string, message: Buffer): void {
    const bytes = Buffer.allocUnsafe(headBytes + channel.length + message.length);
    bytes[0] = kind === "channels" ? 0 : 1;
    bytes.writeUInt32BE(channel.length, 1);
    bytes.write(channel, headBytes, "latin1");
    message.copy(bytes, headBytes + channel.length);
    if (this.waitingBytes > waitingBytesMax) return;
    this.waiting.push(bytes);
    this.waitingBytes += bytes.length;
    this.writable();
  }

  writable(): void {
    const { stream } = this;
    if (stream === null) {
      void this.open();
      return;
    }
    while (this.waiting.length > 0 && !stream.congested) {
      const next = this.waiting.shift() as Buffer;
      this.waitingBytes -= next.length;
      stream.send(next);
    }
  }

  private async open(): Promise<void> {
    if (this.connecting) return;
    this.connecting = true;
    try {
      const link = await this.connect();
      this.stream = link.open(serviceNumbers.publish, nothing, this);
      this.writable();
    } catch {
      this.drop();
    } finally {
      this.connecting = false;
    }
  }

  private drop(): void {
    this.waiting = [];
    this.waitingBytes = 0;
  }

  message(): void {}

  closed(): void {
    this.stream = null;
    this.drop();
  }
}

/** Delivers messages from other nodes to this node's subscribers. */
export function publishService(pubsub: PubSub): Service {
  return (_, stream) => ({
    message: (bytes) => {
      stream.consumed(bytes.length);
      const end = headBytes + bytes.readUInt32BE(1);
      const channel = bytes.toString("latin1", headBytes, end);
      const message = Buffer.from(bytes.subarray(end));
      if (bytes[0] === 0) pubsub.publish(channel, message);
      else pubsub.publishShard(channel, message);
    },
    closed: () => {},
  });
}
