/**
 * A client that does everything on one RESP3 connection: it subscribes, tracks keys, reads values
 * of a megabyte, and sends each pipeline completely before it reads a reply. It checks that the
 * stream is well formed, that messages arrive only between replies, and that each reply is the
 * right one. No other client may write its keys or publish on its channel.
 * @module
 */
import type { Socket } from "node:net";
import { encodeRequest, readTree, replyEnd, type Tree } from "../differential/wire.ts";
import { ConnectionLost, ServerError } from "./resp.ts";

/** The server has sent something that one Redis could not have sent. */
export class WrongReply extends Error {
  override readonly name = "WrongReply";
}

const largeBytes = 1 << 20;
/** Together, the echoed texts of a pipeline exceed the buffers of both sockets. */
const textBytes = 64 * 1024;
/** Only some pipelines are that long, because they take much CPU time. */
const longEvery = 8;
const publishMs = 5;
let connections = 0;

/** A command, and its reply as `readTree` returns it, or as a pattern for the start of its text. */
type Exchange = readonly [command: readonly string[], reply: string | RegExp];

const textOf = (tree: Tree): string =>
  typeof tree === "string" ? tree : `${tree.type}[${tree.items.map(textOf).join(",")}]`;

export class MixedClient {
  /** The number of invalidation messages so far. */
  invalidations = 0;
  private readonly socket: Socket;
  private readonly key: string;
  private readonly channel: string;
  private readonly large: string;
  /** A write of an earlier connection may still arrive, so each one has its own small key. */
  private readonly small: string;
  private readonly expected: Exchange[] = [];
  private unparsed: Buffer[] = [];
  /** Parsing is pointless until this many more bytes have arrived. */
  private missingBytes = 0;
  private done = Promise.withResolvers<void>();
  private failure: Error | null = null;
  private refusal: ServerError | null = null;
  private rounds = 0;

  /** @param key - The prefix of its keys, and the end of its channel's name. */
  constructor(socket: Socket, key: string) {
    this.socket = socket;
    this.key = key;
    this.channel = `mixed:${key}`;
    this.large = `${key} `.padEnd(largeBytes, "0123456789");
    this.small = `${key}:${++connections}`;
    socket.setNoDelay(true);
    socket.on("data", (part: Buffer) => this.receive(part));
    socket.on("error", (error) => this.fail(new ConnectionLost(`closed: ${error.message}`)));
    socket.on("close", () => this.fail(new ConnectionLost("the connection was closed")));
  }

  /** @throws like `step`. */
  async start(username: string, password: string): Promise<void> {
    const { key, channel } = this;
    await this.exchange([[["HELLO", "3", "AUTH", username, password], /^%\[/]]);
    await this.exchange([[["SET", `${key}:large`, this.large], "+OK"]]);
    await this.exchange([[["CLIENT", "TRACKING", "ON"], "+OK"]]);
    await this.exchange([[["SUBSCRIBE", channel], `>[$subscribe,$${channel},:1]`]]);
  }

  /**
   * Runs one pipeline, while messages are published on the client's channel.
   * @param publish - Uses another connection.
   * @throws WrongReply; ConnectionLost; ServerError. The client is unusable afterwards.
   */
  async step(publish: (channel: string, message: string) => Promise<unknown>): Promise<void> {
    const { small } = this;
    const round = String(++this.rounds);
    const isLong = this.rounds % longEvery === 0;
    const text = round.padEnd(textBytes, "-");
    const part = (n: number): Exchange[] => [
      [["GET", `${this.key}:large`], `$${this.large}`],
      [["EXISTS", small], round === "1" && n === 0 ? ":0" : ":1"],
      [["SET", small, `${round}.${n}`], "+OK"],
      [["GET", small], `$${round}.${n}`],
      [["STRLEN", `${this.key}:large`], `:${largeBytes}`],
    ];
    // A follower answers ECHO itself, so it has to wait for the leader's replies.
    const echoes = Array<Exchange>(isLong ? 80 : 1).fill([["ECHO", text], `$${text}`]);
    const parts = Array.from({ length: isLong ? 5 : 1 }, (_, n) => part(n));
    // The publisher's errors say nothing about this connection.
    const timer = setInterval(() => publish(this.channel, "hello").catch(() => {}), publishMs);
    await this.exchange([...parts.flat(), ...echoes]).finally(() => clearInterval(timer));
  }

  close(): void {
    this.socket.destroy();
  }

  private async exchange(exchanges: readonly Exchange[]): Promise<void> {
    if (this.failure !== null) throw this.failure;
    this.done = Promise.withResolvers();
    this.expected.push(...exchanges);
    const requests = exchanges.map(([words]) =>
      encodeRequest(words.map((one) => Buffer.from(one))),
    );
    this.socket.pause().write(Buffer.concat(requests), () => this.socket.resume());
    await this.done.promise;
    if (this.refusal !== null) throw this.refusal;
  }

  private fail(error: Error): void {
    this.failure ??= error;
    if (this.expected.length > 0) this.done.reject(this.failure);
    this.socket.destroy();
  }

  private receive(part: Buffer): void {
    this.unparsed.push(part);
    this.missingBytes -= part.length;
    if (this.missingBytes > 0) return;
    const bytes = Buffer.concat(this.unparsed);
    let at = 0;
    for (let end = replyEnd(bytes, at); end >= 0; end = replyEnd(bytes, at)) {
      const isTerminated = bytes.toString("latin1", end - 2, end) === "\r\n";
      if (isTerminated) this.check(textOf(readTree(bytes.subarray(at, end))));
      else this.fail(new WrongReply("a value is longer than its header says"));
      if (this.failure !== null) return;
      at = end;
    }
    this.unparsed = [bytes.subarray(at)];
    const [, length = 0] = /^\$(\d+)\r/.exec(bytes.toString("latin1", at, at + 16)) ?? [];
    this.missingBytes = Number(length) - (bytes.length - at);
  }

  private check(text: string): void {
    const { key, channel, expected } = this;
    if (text === `>[$message,$${channel},$hello]`) return;
    if (text === ">[$invalidate,nil]" || text.startsWith(`>[$invalidate,*[$${key}:`))
      this.invalidations++;
    else {
      const [command, reply] = expected[0] ?? [["no command"], ""];
      const isRight = typeof reply === "string" ? text === reply : reply.test(text);
      // After a refused SET, the following GET has another reply.
      const isExcused = this.refusal !== null && command[1] === this.small;
      if (expected.length > 0 && /^-[A-Z]+ /.test(text))
        this.refusal ??= new ServerError(text.slice(1));
      else if (!isRight && !isExcused)
        this.fail(new WrongReply(`${command[0]} got ${text.length} bytes: ${text.slice(0, 80)}`));
      if (this.failure === null && expected.shift() && expected.length === 0) this.done.resolve();
    }
  }
}
