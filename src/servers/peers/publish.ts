// A message for subscribers: length of the name u32 | name | message.
/**
 * Carries messages to the nodes of other groups. As in Redis Cluster, they are lost if a node
 * cannot be reached, and are ordered only per sending group.
 * @module
 */
import type { ServerContext } from "../redis/context.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";
import type { PeerStream, StreamEvents } from "./stream.ts";

/** If more bytes than this are queued for a slow node, it misses the next messages. */
const waitingBytesMax = 32 << 20;
const headBytes = 4;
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

  send(channel: string, message: Buffer): void {
    const bytes = Buffer.allocUnsafe(headBytes + channel.length + message.length);
    bytes.writeUInt32BE(channel.length);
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
    let count = 0;
    while (count < this.waiting.length && !stream.congested) {
      this.waitingBytes -= this.waiting[count].length;
      stream.send(this.waiting[count++]);
    }
    this.waiting.splice(0, count);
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

function decode(bytes: Buffer) {
  const end = headBytes + bytes.readUInt32BE();
  return {
    channel: bytes.toString("latin1", headBytes, end),
    message: Buffer.from(bytes.subarray(end)),
    size: bytes.length,
  };
}

/**
 * Delivers messages from other groups to this node's subscribers. A burst is spread over several
 * turns, and the stream's window limits how many messages wait.
 */
export function publishService(server: Pick<ServerContext, "pubsub" | "engine">): Service {
  const { pubsub, engine } = server;
  return (_, stream) => {
    const waiting: ReturnType<typeof decode>[] = [];
    const deliver = (): void => {
      let count = 0;
      while (count < waiting.length && !pubsub.isTurnLong) {
        const { channel, message, size } = waiting[count++];
        stream.consumed(size);
        pubsub.publish(channel, message);
      }
      waiting.splice(0, count);
      if (waiting.length > 0) void engine.nextTurn().then(deliver);
    };
    return {
      message: (bytes) => {
        waiting.push(decode(bytes));
        if (waiting.length === 1) deliver();
      },
      closed: () => {},
    };
  };
}
