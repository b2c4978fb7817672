/**
 * MIGRATE's connection to the other server. Errors are worded as in Redis 7.0.
 * @module
 */

import { ReplyReader } from "../../../../../resp/replies.ts";
import { RequestWriter, type Word } from "../../../../../resp/requests.ts";
import { ReplyError, type Value } from "../../../../../resp/values.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Host, Peer } from "../../../host.ts";
import type { MigrateRequest } from "./arguments.ts";

/** Replies are short lines. Hazard: the client chooses the target, which may send without end. */
const replyBytesMax = 1024;
const spareBytes = 64 * 1024;

function failed(doing: string): CommandError {
  return new CommandError(`IOERR error or timeout ${doing}`);
}

function refused({ message }: ReplyError): CommandError {
  return new CommandError(`ERR Target instance replied with error: ${message}`);
}

/** Redis reports a refused connection when it first writes. */
async function connect(host: Host, request: MigrateRequest): Promise<Peer> {
  try {
    return await host.connect(request.host, request.port, request.timeoutMs);
  } catch (error) {
    const isRefused = (error as { code?: string }).code === "ECONNREFUSED";
    throw failed(isRefused ? "writing to target instance" : "connecting to the client");
  }
}

export class MigrateTarget {
  private readonly peer: Peer;
  private readonly replies = new ReplyReader();
  /** The bytes that the target may still send for the current commands. */
  private allowedBytes = 0;

  private constructor(peer: Peer) {
    this.peer = peer;
  }

  /** Connects, logs in and selects the database. @throws CommandError */
  static async open(host: Host, request: MigrateRequest): Promise<MigrateTarget> {
    const target = new MigrateTarget(await connect(host, request));
    try {
      if (request.login !== null) await target.call(["AUTH", ...request.login]);
      await target.call(["SELECT", request.database]);
    } catch (error) {
      target.close();
      throw error;
    }
    return target;
  }

  private async call(words: readonly Word[]): Promise<void> {
    const [error] = await this.send([words]);
    if (error !== null) throw error;
  }

  /**
   * Pipelines commands. @returns each command's error, or null if it succeeded.
   * @throws CommandError if the connection fails. It is unknown which commands were executed.
   */
  async send(commands: readonly (readonly Word[])[]): Promise<(CommandError | null)[]> {
    const writer = new RequestWriter();
    for (const words of commands) writer.add(words);
    this.allowedBytes = spareBytes + commands.length * replyBytesMax;
    // A target that replies while it is still receiving must not have to wait for this side to
    // read.
    const written = this.peer.write(writer.take()).then(
      () => null,
      () => failed("writing to target instance"),
    );
    const results: (CommandError | null)[] = [];
    while (results.length < commands.length) {
      const value = await this.next();
      if (value === undefined) throw (await written) ?? failed("reading to target instance");
      results.push(value instanceof ReplyError ? refused(value) : null);
    }
    return results;
  }

  /** Returns the next reply, or undefined if the connection has failed. */
  private async next(): Promise<Value | undefined> {
    for (;;) {
      const value = this.replies.take();
      if (value !== undefined) return value;
      try {
        const bytes = await this.peer.read();
        if (bytes === null) return undefined;
        this.allowedBytes -= bytes.length;
        if (this.allowedBytes < 0) return undefined;
        this.replies.feed(bytes);
      } catch {
        return undefined;
      }
    }
  }

  close(): void {
    this.peer.close();
  }
}
