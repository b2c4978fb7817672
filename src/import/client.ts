/**
 * A pipelining client for a Redis-compatible server. Most commands of an import do not need their
 * replies, so `send` only checks that none of them is an error. Hazard: with a slow server the
 * pipeline could fill memory, so `send` applies backpressure.
 * @module
 */

import { assert } from "../base/assert.ts";
import { type ErrorCode, StrongroomError } from "../base/errors.ts";
import { connectOutgoing, type Outgoing, type OutgoingTls } from "../platform/net/outgoing.ts";
import { ReplyReader } from "../resp/replies.ts";
import { authCommand, RequestWriter, type Word } from "../resp/requests.ts";
import { ReplyError, type Value } from "../resp/values.ts";

export interface Endpoint {
  readonly host: string;
  readonly port: number;
  /** Null if TLS is not used. */
  readonly tls: OutgoingTls | null;
  /** The arguments of AUTH. Empty if no authentication is needed. */
  readonly login: readonly string[];
}

/** Sends a command. The promise resolves when the pipeline can accept more. */
export type Send = (...words: Word[]) => Promise<void> | null;

/** A server's role in the import, which determines the error code. */
export type Side = "source" | "target";

const sendBytes = 64 * 1024;
/** `send` makes the caller wait once this many bytes are awaiting a reply. */
const pendingBytesMax = 4 * 1024 * 1024;

/** A source pings its replicas at least every ten seconds (`repl-ping-replica-period`). */
const sourceIdleMsMax = 120_000;

const keepAliveMs = 10_000;

/** Command names are discarded in batches of this size. */
const namesAtOnce = 10_000;

const codes: Readonly<Record<Side, ErrorCode>> = {
  source: "IMPORT_SOURCE_FAILED",
  target: "IMPORT_TARGET_FAILED",
};

/** The text of an error reply, without quoted arguments or terminal control characters. */
export function replyText({ message }: Error): string {
  return message
    .replace(/, with args.*/s, "")
    .slice(0, 200)
    .replace(/[^ -~]/g, "?");
}

export function sideError(side: Side, detail: string, cause?: unknown): StrongroomError {
  return new StrongroomError(codes[side], `${side}: ${detail}`, { cause });
}

function causeText(error: unknown): string {
  const { code, message } = error as { code?: string; message: string };
  return code ?? message;
}

/** A caller that is waiting for the replies to consecutive commands. */
interface Waiting {
  /** The sequence number of its first command. */
  readonly from: number;
  readonly count: number;
  readonly replies: Value[];
  resolve(replies: Value[]): void;
  reject(error: Error): void;
}

/** @throws IMPORT_SOURCE_FAILED, IMPORT_TARGET_FAILED. */
export async function connectTo(endpoint: Endpoint, side: Side): Promise<Outgoing> {
  const { host, port, tls } = endpoint;
  const idleMsMax = side === "source" ? sourceIdleMsMax : 0;
  try {
    return await connectOutgoing({ host, port, tls, idleMsMax });
  } catch (error) {
    throw sideError(side, `cannot connect to ${host}:${port}: ${causeText(error)}`, error);
  }
}

export class RedisClient {
  /** The number of commands sent, and the number that have been answered. */
  sent = 0;
  confirmed = 0;
  /** True if the connection has failed, in which case reconnecting may help. */
  isLost = false;
  /** On a subscribed connection, receives each value. Returns true if that was not a reply. */
  takeMessage: ((value: Value) => boolean) | null = null;
  private pings: NodeJS.Timeout | undefined;
  private readonly side: Side;
  private readonly connection: Outgoing;
  private readonly requests = new RequestWriter();
  private readonly waiting: Waiting[] = [];
  /** The names of the commands sent, except for the oldest `dropped`. */
  private names: Word[] = [];
  private dropped = 0;
  /** The size of each chunk written, with the sequence number of its last command. */
  private readonly parts: { readonly last: number; readonly bytes: number }[] = [];
  private pendingBytes = 0;
  private capacity: { resolve: () => void; reject: (error: Error) => void } | null = null;
  private isScheduled = false;
  private failure: StrongroomError | null = null;

  private constructor(connection: Outgoing, side: Side) {
    this.connection = connection;
    this.side = side;
    void this.receive();
  }

  /** @throws IMPORT_SOURCE_FAILED or IMPORT_TARGET_FAILED, as do all methods. */
  static async open(endpoint: Endpoint, side: Side): Promise<RedisClient> {
    const client = new RedisClient(await connectTo(endpoint, side), side);
    try {
      if (endpoint.login.length > 0) await client.call(...authCommand(endpoint.login));
      await client.call("PING");
      return client;
    } catch (error) {
      client.close();
      throw error;
    }
  }

  /** If the reply is an error, later calls throw it. */
  readonly send: Send = (...words) => {
    if (this.failure !== null) throw this.failure;
    this.add(words);
    if (this.pendingBytes + this.requests.length < pendingBytesMax) return null;
    assert(this.capacity === null, "a caller of send has not waited for the pipeline to drain");
    this.flush();
    return new Promise((resolve, reject) => {
      this.capacity = { resolve, reject };
    });
  };

  /** Sends a command and returns its reply. Throws if the reply is an error. */
  async call(...words: Word[]): Promise<Value> {
    return (await this.callAll([words]))[0];
  }

  /** Sends commands as one pipeline. Throws if a reply is an error. */
  async callAll(commands: readonly (readonly Word[])[]): Promise<Value[]> {
    const replies = await this.exchange(commands);
    const at = replies.findIndex((reply) => reply instanceof ReplyError);
    if (at < 0) return replies;
    throw sideError(this.side, `${commands[at][0]}: ${replyText(replies[at] as ReplyError)}`);
  }

  /** Sends commands as one pipeline. Error replies are returned as values. */
  exchange(commands: readonly (readonly Word[])[]): Promise<Value[]> {
    if (this.failure !== null) return Promise.reject(this.failure);
    if (commands.length === 0) return Promise.resolve([]);
    return new Promise((resolve, reject) => {
      const from = this.sent + 1;
      const count = commands.length;
      this.waiting.push({ from, count, replies: [], resolve, reject });
      for (const words of commands) this.add(words);
      this.flush();
    });
  }

  /** Sends PING regularly, so that neither side considers the connection dead. */
  keepAlive(): void {
    // The next command reports a failure.
    this.pings = setInterval(() => this.exchange([["PING"]]).catch(() => {}), keepAliveMs);
  }

  close(): void {
    this.fail(sideError(this.side, "the connection is closed"));
  }

  private add(words: readonly Word[]): void {
    this.requests.add(words);
    this.names.push(words[0]);
    this.sent++;
    if (this.requests.length >= sendBytes) this.flush();
    else if (!this.isScheduled) {
      this.isScheduled = true;
      setImmediate(() => this.flush());
    }
  }

  private flush(): void {
    this.isScheduled = false;
    if (this.requests.length === 0 || this.failure !== null) return;
    const bytes = this.requests.take();
    this.parts.push({ last: this.sent, bytes: bytes.length });
    this.pendingBytes += bytes.length;
    this.connection.write(bytes).catch((error) => this.lost(error));
  }

  private async receive(): Promise<void> {
    const replies = new ReplyReader();
    try {
      for (let part = await this.connection.read(); part !== null;) {
        replies.feed(part);
        for (let value = replies.take(); value !== undefined; value = replies.take())
          if (!this.takeMessage?.(value)) this.replied(value);
        part = await this.connection.read();
      }
      this.isLost ||= this.failure === null;
      this.fail(sideError(this.side, "the server closed the connection"));
    } catch (error) {
      this.lost(error);
    }
  }

  private replied(value: Value): void {
    this.confirmed++;
    // Another node may be the group's leader now.
    if (value instanceof ReplyError && /^(MOVED|ASK|CLUSTERDOWN)$/.test(value.code))
      this.isLost = true;
    const waiting = this.waiting[0];
    if (waiting !== undefined && this.confirmed >= waiting.from) {
      waiting.replies.push(value);
      if (waiting.replies.length === waiting.count) this.waiting.shift()?.resolve(waiting.replies);
    } else if (value instanceof ReplyError)
      this.fail(sideError(this.side, `${this.confirmedName()}: ${replyText(value)}`));
    if (this.confirmed - this.dropped >= namesAtOnce) {
      this.names = this.names.slice(this.confirmed - this.dropped);
      this.dropped = this.confirmed;
    }
    while (this.parts[0] !== undefined && this.parts[0].last <= this.confirmed)
      this.pendingBytes -= this.parts.shift()?.bytes ?? 0;
    assert(this.parts.length > 0 || this.pendingBytes === 0, "pending bytes without a request");
    if (this.capacity === null || this.pendingBytes > pendingBytesMax / 2) return;
    this.capacity.resolve();
    this.capacity = null;
  }

  /** The name of the most recently answered command. */
  private confirmedName(): string {
    return String(this.names[this.confirmed - this.dropped - 1]).toUpperCase();
  }

  private lost(error: unknown): void {
    this.isLost ||= this.failure === null;
    this.fail(sideError(this.side, `the connection was lost: ${causeText(error)}`, error));
  }

  private fail(error: StrongroomError): void {
    this.failure ??= error;
    clearInterval(this.pings);
    this.connection.close();
    for (const { reject } of this.waiting.splice(0)) reject(this.failure);
    this.capacity?.reject(this.failure);
    this.capacity = null;
  }
}
