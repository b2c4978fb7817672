/**
 * A Redis client that sends encoded pipelines. It does not parse the replies, because that would
 * cost it more than it costs the server to write them.
 * @module
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";

type Word = string | number | Buffer;
export type Words = readonly Word[];

/** Strings are in latin1. */
export function encode(commands: readonly Words[]): Buffer {
  const bulk = (word: Word): string => {
    const text = Buffer.isBuffer(word) ? word.toString("latin1") : String(word);
    return `$${text.length}\r\n${text}\r\n`;
  };
  const texts = commands.map((words) => `*${words.length}\r\n${words.map(bulk).join("")}`);
  return Buffer.from(texts.join(""), "latin1");
}

/** Splits a line at its spaces, except between single quotes. */
export function wordsOf(line: string): string[] {
  return Array.from(line.matchAll(/'([^']*)'|[^ ]+/g), ([whole, quoted]) => quoted ?? whole);
}

const marker = "~end of the pipeline~";
const lastRequest = encode([["ECHO", marker]]);
const lastReply = `$${marker.length}\r\n${marker}\r\n`;
/** Also finds an error within the reply to EXEC. No value of a benchmark looks like one. */
const errorReply = /(?:^|\n)-([A-Z]{3}[^\r]*)/;

export class RawClient implements Disposable {
  private readonly socket: Socket;
  private chunks: Buffer[] = [];
  private tail = "";
  private waiting: PromiseWithResolvers<Buffer[]> | null = null;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.on("data", (data: Buffer) => this.receive(data));
    socket.on("error", (error) => this.waiting?.reject(error));
    socket.on("close", () => this.waiting?.reject(new Error("the server closed the connection")));
  }

  static async connect(port: number): Promise<RawClient> {
    const socket = connect({ port, host: "127.0.0.1", noDelay: true });
    await once(socket, "connect");
    return new RawClient(socket);
  }

  private receive(data: Buffer): void {
    this.chunks.push(data);
    const end = data.toString("latin1", Math.max(0, data.length - lastReply.length));
    this.tail = (this.tail + end).slice(-lastReply.length);
    if (this.tail !== lastReply) return;
    this.waiting?.resolve(this.chunks);
    this.chunks = [];
  }

  /** Sends one pipeline. @returns its replies in latin1. @throws if one of them is an error. */
  async exchange(requests: Buffer): Promise<string> {
    if (this.socket.destroyed) throw new Error("the connection is closed");
    this.waiting = Promise.withResolvers();
    this.socket.write(Buffer.concat([requests, lastRequest]));
    const replies = Buffer.concat(await this.waiting.promise).toString("latin1");
    const refusal = errorReply.exec(replies);
    if (refusal !== null) throw new Error(`the server replied ${refusal[1]}`);
    return replies.slice(0, -lastReply.length);
  }

  /** Sends pipelines one after another. */
  async send(pipelines: Iterable<Buffer>): Promise<void> {
    for (const requests of pipelines) await this.exchange(requests);
  }

  run(...commands: Words[]): Promise<string> {
    return this.exchange(encode(commands));
  }

  /** Runs a command whose reply is one bulk string. */
  async text(...words: Word[]): Promise<string> {
    const reply = await this.run(words);
    return reply.slice(reply.indexOf("\n") + 1, -2);
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }
}
