/**
 * Plays a container with a memory limit. The node is shown that limit, and its recorded peak size
 * stands in for the OOM killer.
 * @module
 */
import { readFileSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { expect } from "vitest";
import { isSmall, valueBytesFor } from "../../src/base/memory-budget.ts";
import { MemoryLimits } from "../../src/state/keyspace/memory-limits.ts";
import type { Argument } from "../support/resp.ts";
import { Server, temporaryFolder } from "../support/server.ts";
import { shownMemory } from "../support/shown-memory.ts";

export const mebibyte = 1 << 20;
/** What the kernel charges a small container besides anonymous memory: code and page tables. */
const marginMib = 24;

export function limitsIn(mib: number): MemoryLimits {
  const valueBytes = valueBytesFor(mib * mebibyte);
  return new MemoryLimits(valueBytes, valueBytes);
}

export type Command = readonly Argument[];

export const times = <Item>(length: number, make: (n: number) => Item): Item[] =>
  Array.from({ length }, (_, n) => make(n));

const filler = Buffer.alloc(limitsIn(1024).valueBytesMax, "x");
export const bytes = (length: number): Buffer => filler.subarray(0, length);

const endMark = "end of the replies";
const keptBytes = 1000;

/** A client that neither copies large arguments nor keeps large replies. */
class Connection {
  readonly socket: Socket;

  constructor(port: number) {
    this.socket = connect(port, "127.0.0.1");
    // The node enforces some limits by closing the connection, which `send` reports.
    this.socket.on("error", () => {});
  }

  /** Sends commands without reading their replies. */
  write(commands: readonly Command[]): void {
    let text = "";
    for (const command of commands) {
      text += `*${command.length}\r\n`;
      for (const word of command) {
        if (Buffer.isBuffer(word)) {
          this.socket.write(`${text}$${word.length}\r\n`);
          this.socket.write(word);
          text = "\r\n";
        } else text += `$${String(word).length}\r\n${word}\r\n`;
      }
    }
    this.socket.write(text);
  }

  /** @returns the beginning and the end of the replies, and "closed" if they are incomplete. */
  async send(commands: readonly Command[]): Promise<string> {
    const { socket } = this;
    const { promise, resolve } = Promise.withResolvers<string>();
    let head = "";
    let tail = "";
    const closed = (): void => resolve(`${head} closed`);
    const received = (part: Buffer): void => {
      if (head === "") this.write([["PING", endMark]]);
      head += part.toString("latin1", 0, keptBytes - head.length);
      tail = (tail + part.subarray(-keptBytes).toString("latin1")).slice(-keptBytes);
      if (tail.includes(endMark)) resolve(head === tail ? head : `${head} … ${tail}`);
    };
    if (socket.destroyed) closed();
    socket.on("data", received).on("close", closed);
    this.write(commands);
    const replies = await promise;
    socket.off("data", received).off("close", closed);
    // An excerpt may begin or end in the middle of a line break.
    return replies.replaceAll(/[\r\n]+/g, " ").replace(`$${endMark.length} ${endMark} `, "");
  }
}

export class Container {
  readonly aclFile = join(temporaryFolder(), "users.acl");
  private readonly connections: Connection[] = [];
  private writes = 0;
  readonly mib: number;
  readonly limits: MemoryLimits;
  private readonly server: Server;
  private anonymousMib = 0;
  private sampler: NodeJS.Timeout | undefined;

  constructor(mib: number, more: readonly string[]) {
    this.mib = mib;
    this.limits = limitsIn(mib);
    const environment = shownMemory(mib);
    environment.NODE_OPTIONS += ` --max-old-space-size=${Math.max(mib / 2, 256)}`;
    // Without a time limit, a read gets as far on a busy machine as on a fast one.
    const flags = ["--busy-reply-threshold", "0", "--aclfile", this.aclFile, ...more];
    this.server = new Server({ environment, flags });
    writeFileSync(this.aclFile, "", { mode: 0o600 });
  }

  private statusMib(field: string): number {
    const status = readFileSync(`/proc/${this.server.process?.child.pid}/status`, "latin1");
    return Math.ceil(Number(new RegExp(`${field}:\\s+(\\d+)`).exec(status)?.[1] ?? 0) / 1024);
  }

  /** The kernel records only the peak with the program's files, most of which it could drop. */
  private sample(): void {
    const { pid, exitCode, signalCode } = this.server.process?.child ?? {};
    if (pid !== undefined && exitCode === null && signalCode === null)
      this.anonymousMib = Math.max(this.anonymousMib, this.statusMib("RssAnon"));
  }

  /** The connection stays open until `disconnect`. */
  connect(): Connection {
    const connection = new Connection(this.server.port);
    this.connections.push(connection);
    return connection;
  }

  disconnect(): void {
    for (const { socket } of this.connections.splice(0)) socket.destroy();
  }

  /** Sends commands on a connection of their own. See `Connection.send`. */
  send(commands: readonly Command[]): Promise<string> {
    const connection = new Connection(this.server.port);
    return connection.send(commands).finally(() => connection.socket.destroy());
  }

  /** Checks that the node has stayed within the container, and has lost no write. */
  async check(step: string): Promise<void> {
    const { process } = this.server;
    const reply = await this.send([["INCR", "writes"]]);
    expect(reply, `${step}\n${process?.output.slice(-3000)}`).toContain(`:${++this.writes} `);
    const peakMib = this.sampler ? this.anonymousMib + marginMib : this.statusMib("VmHWM");
    expect.soft(peakMib, `MiB for ${step}`).toBeLessThanOrEqual(this.mib);
    this.anonymousMib = 0;
    // See proc_pid_clear_refs(5): this resets the peak.
    writeFileSync(`/proc/${process?.child.pid}/clear_refs`, "5");
  }

  /** Kills the node if it is running, starts it, and waits until it has built its indexes. */
  async restart(): Promise<void> {
    await this.kill();
    if (isSmall(this.mib * mebibyte)) this.sampler = setInterval(() => this.sample(), 2);
    await this.server.start();
    await this.indexed();
  }

  /** The number of clients that were disconnected because of their unread replies. */
  async droppedReaders(): Promise<number> {
    const client = await this.server.client();
    const info = String(await client.call("INFO", "stats"));
    client.close();
    return Number(/client_output_buffer_limit_disconnections:(\d+)/.exec(info)?.[1]);
  }

  async indexed(): Promise<void> {
    const client = await this.server.client();
    for (const name of (await client.call("FT._LIST")) as string[]) {
      const query = async () => String(await client.send("FT.SEARCH", name, "*", "LIMIT", 0, 0));
      await expect.poll(query, { timeout: 240_000 }).not.toContain("LOADING");
    }
    client.close();
  }

  kill(): Promise<void> {
    clearInterval(this.sampler);
    this.disconnect();
    return this.server.kill();
  }
}
