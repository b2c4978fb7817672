/**
 * For tests: publishers and subscribers on every node of a group, and a check that they see only
 * what one Redis could have shown them. Each message names a key and the number that it holds.
 * @module
 */
import { pause } from "../../../platform/testing/wait.ts";

type Command = readonly (string | number)[];

/** A connection in RESP2. An error reply is a value, and a lost connection rejects. */
export interface MessageClient {
  sendAll(commands: readonly Command[]): Promise<unknown>[];
  onMessage: ((message: string) => void) | null;
  close(): void;
}

/** Times count events, so that no two are equal. */
interface Publication {
  readonly begin: number;
  /** When it was acknowledged, or Infinity. */
  end: number;
  isRefused: boolean;
}

interface Subscription {
  readonly begin: number;
  readonly confirmed: number;
  readonly received: string[];
  /** It must have every message that was acknowledged before this time. */
  completeTo: number;
}

export class MessageHistory {
  readonly publications = new Map<string, Publication>();
  readonly subscriptions: Subscription[] = [];

  /** @returns what is wrong. */
  check(): string[] {
    const next = new Map<string, string>();
    const wrong = this.subscriptions.flatMap((one) => this.checkAlone(one));
    for (const { received } of this.subscriptions)
      for (let n = 1; n < received.length; n++) {
        const other = next.get(received[n - 1]) ?? received[n];
        if (other !== received[n])
          wrong.push(`subscribers differ after ${received[n - 1]}: ${other} or ${received[n]}`);
        next.set(received[n - 1], received[n]);
      }
    return wrong.slice(0, 10);
  }

  private checkAlone({ begin, confirmed, received, completeTo }: Subscription): string[] {
    const wrong: string[] = [];
    const seen = new Set(received);
    if (seen.size < received.length) wrong.push("a message was delivered twice");
    let latestBegin = begin;
    for (const message of received) {
      const one = this.publications.get(message);
      if (one?.isRefused !== false) wrong.push(`${message} was not published`);
      else if (one.end < latestBegin) wrong.push(`${message} was overtaken`);
      else latestBegin = Math.max(latestBegin, one.begin);
    }
    const due = Math.max(completeTo, latestBegin);
    for (const [message, one] of this.publications)
      if (one.begin > confirmed && one.end < due && !seen.has(message))
        wrong.push(`${message} is missing on an open connection`);
    return wrong;
  }
}

const script = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('PUBLISH', ARGV[2], ARGV[3])";

/** The ways to publish. All but the first also write the number that the message announces. */
function waysTo(channel: string, key: string, number: number): [string, Command[]][] {
  const message = `${key} ${number}`;
  const both = [
    ["SET", key, number],
    ["PUBLISH", channel, message],
  ];
  return [
    [`${message} plain`, [["PUBLISH", channel, `${message} plain`]]],
    [message, both],
    [message, [["MULTI"], ...both, ["EXEC"]]],
    [message, [["EVAL", script, 1, key, number, channel, message]]],
  ];
}

interface MessageOptions {
  /** The channel, which is also the prefix of the keys. */
  readonly channel: string;
  readonly nodeCount: number;
  /** Null if the node cannot be reached now. */
  connect(node: number): Promise<MessageClient | null>;
  /** Called for each error reply and each lost connection. */
  disturbed(node: number, what: string): void;
  /** The pause after each step of a client. */
  pauseMs(): number;
}

export class MessageCheck {
  /** If false, the publishers write nothing. */
  writes = true;
  readonly counts = { published: 0, received: 0, reads: 0, subscriptions: 0 };
  private readonly options: MessageOptions;
  private readonly history = new MessageHistory();
  private readonly staleReads: string[] = [];
  /** The messages behind a write that has not been acknowledged, and may have failed. */
  private readonly unproven = new Set<string>();
  private readonly clients = new Set<MessageClient>();
  private readonly running: Promise<void>[] = [];
  private time = 0;
  private isRunning = true;

  constructor(options: MessageOptions) {
    this.options = options;
    for (let node = 0; node < options.nodeCount; node++)
      this.running.push(
        this.repeat(node, (client) => this.publish(client, node)),
        this.repeat(node, (client) => this.subscribe(client, node)),
      );
  }

  private async repeat(node: number, work: (client: MessageClient) => Promise<void>) {
    for (; this.isRunning; await pause(100))
      await this.withClient(node, work).catch((error) => {
        if (this.isRunning) this.options.disturbed(node, String(error));
      });
  }

  private async withClient(node: number, work: (client: MessageClient) => Promise<void>) {
    const client = await this.options.connect(node);
    if (client === null) return;
    this.clients.add(client);
    try {
      if (this.isRunning) await work(client);
    } finally {
      this.clients.delete(client);
      client.close();
    }
  }

  private async publish(client: MessageClient, node: number): Promise<void> {
    const { channel, pauseMs } = this.options;
    // A write of an earlier connection may still be in doubt, so each one has its own key.
    const key = `${channel}:${node}:${++this.time}`;
    for (let number = 1; this.isRunning; number++) {
      const ways = waysTo(channel, key, number);
      const [message, commands] = ways[this.writes ? number % ways.length : 0];
      const publication = { begin: ++this.time, end: Infinity, isRefused: false };
      this.history.publications.set(message, publication);
      if (commands.length === 2) this.unproven.add(message);
      const replies = await Promise.all(client.sendAll(commands));
      const last = replies.flat().at(-1);
      publication.isRefused = last instanceof Error;
      if (!publication.isRefused) publication.end = ++this.time;
      const error = replies.flat().find((reply) => reply instanceof Error);
      if (error !== undefined) throw error;
      this.unproven.delete(message);
      this.counts.published++;
      await pause(pauseMs());
    }
  }

  private async subscribe(client: MessageClient, node: number): Promise<void> {
    const received: string[] = [];
    const begin = ++this.time;
    let announce = (_message: string): void => {};
    client.onMessage = (message) => {
      received.push(message);
      this.counts.received++;
      announce(message);
    };
    await call(client, "SUBSCRIBE", this.options.channel);
    const subscription = { begin, confirmed: ++this.time, received, completeTo: 0 };
    this.history.subscriptions.push(subscription);
    this.counts.subscriptions++;
    await this.withClient(node, async (reader) => {
      // A lost reader is replaced together with its subscriber.
      announce = (message) => void this.readBack(reader, message).catch(() => {});
      while (this.isRunning) {
        const time = ++this.time;
        await call(client, "PING");
        subscription.completeTo = time;
        await pause(10 * this.options.pauseMs());
      }
    });
  }

  private async readBack(reader: MessageClient, message: string): Promise<void> {
    const [key, number, isPlain] = message.split(" ");
    if (isPlain) return;
    const value = await call(reader, "GET", key);
    this.counts.reads++;
    if (Number(value) < Number(number)) this.staleReads.push(message);
  }

  /** @returns what is wrong. */
  async stop(): Promise<string[]> {
    this.isRunning = false;
    for (const client of this.clients) client.close();
    await Promise.all(this.running);
    const stale = this.staleReads.filter((message) => !this.unproven.has(message));
    const reads = stale.slice(0, 10).map((message) => `a read after ${message} missed its write`);
    return [...this.history.check(), ...reads];
  }
}

async function call(client: MessageClient, ...command: string[]): Promise<unknown> {
  const [reply] = await Promise.all(client.sendAll([command]));
  if (reply instanceof Error) throw reply;
  return reply;
}
