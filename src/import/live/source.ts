/**
 * Connects to a Redis server as a replica (replication.c in Redis 7.0). After REPLCONF and PSYNC,
 * the server sends either all keys as RDB data, or only the changes since a known offset. A replica
 * must acknowledge its offset, or the server closes the connection after `repl-timeout`.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Outgoing } from "../../platform/net/outgoing.ts";
import { authCommand, encodeRequest, type Word } from "../../resp/requests.ts";
import { connectTo, type Endpoint, replyText, sideError } from "../client.ts";
import type { RdbInput } from "../rdb/input.ts";

const reportMs = 1000;
const lineBytesMax = 64 * 1024;
const markBytes = 40;
const valkeyVersion = "9.1.0";
/** A proxy may also refuse PSYNC by closing the connection, so every other failure counts. */
const temporaryRefusal = /PSYNC: (LOADING|BUSY|NOMASTERLINK|MASTERDOWN|NOAUTH)\b/;

/** A position in the source's replication stream. */
export interface StreamPosition {
  readonly stream: string;
  readonly position: number;
}

interface Sync extends StreamPosition {
  /** True if all keys follow as RDB data. */
  readonly isFull: boolean;
}

/** The position of the newest change. @param info - An INFO reply. @throws IMPORT_SOURCE_FAILED */
export function streamPositionIn(info: string): StreamPosition {
  const [stream, position] = [/^master_replid:(\w+)/m, /^master_repl_offset:(\d+)/m].map(
    (pattern) => pattern.exec(info)?.[1],
  );
  if (stream === undefined || position === undefined)
    throw sideError("source", "INFO does not show its replication offset");
  return { stream, position: Number(position) };
}

export class ReplicationSource {
  private readonly connection: Outgoing;
  private rest: Buffer = Buffer.alloc(0);
  private timer: NodeJS.Timeout | null = null;
  /** The position to acknowledge. While it is -1, only an empty line is sent. */
  private applied = -1;

  private constructor(connection: Outgoing) {
    this.connection = connection;
  }

  /** @throws IMPORT_SOURCE_FAILED, as do all methods. */
  static async open(endpoint: Endpoint): Promise<ReplicationSource> {
    const source = new ReplicationSource(await connectTo(endpoint, "source"));
    try {
      if (endpoint.login.length > 0) await source.ask(...authCommand(endpoint.login));
      await source.ask("PING");
      // As in Redis, a refusal is left to PSYNC.
      await source.ask("REPLCONF", "capa", "eof", "capa", "psync2").catch(() => {});
      // Valkey sends a replica only the types that its version supports. Redis rejects this option.
      await source.ask("REPLCONF", "version", valkeyVersion).catch(() => {});
      return source;
    } catch (error) {
      source.close();
      throw error;
    }
  }

  /**
   * @param since - Null requests all keys. Otherwise the server checks that it still has the
   *   changes.
   * @throws IMPORT_PSYNC_REFUSED if the server does not send all keys to this client.
   */
  async sync(since: StreamPosition | null): Promise<Sync> {
    const place = since === null ? ["?", "-1"] : [since.stream, String(since.position + 1)];
    const reply = await this.ask("PSYNC", ...place).catch((error: StrongroomError) => {
      if (since !== null || temporaryRefusal.test(error.message)) throw error;
      throw new StrongroomError("IMPORT_PSYNC_REFUSED", error.detail);
    });
    const [word, stream = "", position = ""] = reply.split(" ");
    this.timer = setInterval(() => this.acknowledge(), reportMs);
    if (word === "FULLRESYNC" && /^\d{1,15}$/.test(position))
      return { isFull: true, stream, position: Number(position) };
    if (word !== "CONTINUE" || since === null)
      throw sideError("source", "unexpected reply to PSYNC");
    this.applied = since.position;
    return { isFull: false, stream: stream || since.stream, position: since.position };
  }

  /**
   * Reads the line before the RDB data. @returns a function that reads what follows the data.
   */
  async beginData(): Promise<(input: RdbInput) => Promise<void>> {
    const line = await this.line();
    if (!line.startsWith("$")) throw sideError("source", "it sent no RDB data");
    const mark = line.startsWith("$EOF:") ? line.slice(5) : "";
    return async (input) => {
      if (mark !== "") {
        const found = await input.read((reader) => reader.take(markBytes) as Buffer);
        if (found.toString("latin1") !== mark)
          throw sideError("source", "the transfer was cut short");
      }
      this.rest = input.rest();
    };
  }

  /** Acknowledges that the target has everything up to this position. */
  report(position: number): void {
    this.applied = position;
    this.acknowledge();
  }

  /** The next bytes received. */
  readonly read = async (): Promise<Buffer> => {
    if (this.rest.length > 0) {
      const { rest } = this;
      this.rest = Buffer.alloc(0);
      return rest;
    }
    const part = await this.connection.read().catch((error: Error) => {
      throw sideError("source", `the connection was lost: ${error.message}`, error);
    });
    if (part === null) throw sideError("source", "the server closed the connection");
    return part;
  };

  close(): void {
    if (this.timer !== null) clearInterval(this.timer);
    this.connection.close();
  }

  /**
   * Stays one byte behind, because FAILOVER would promote a replica that is fully caught up, and
   * WAIT would count it.
   */
  private acknowledge(): void {
    const position = String(Math.max(0, this.applied - 1));
    const text = this.applied < 0 ? Buffer.from("\n") : encodeRequest("REPLCONF", "ACK", position);
    // `read` reports a broken connection.
    this.connection.write(text).catch(() => {});
  }

  /** Sends a command and returns its status line. */
  private async ask(...words: Word[]): Promise<string> {
    await this.connection.write(encodeRequest(...words)).catch((error: Error) => {
      throw sideError("source", `the connection was lost: ${error.message}`, error);
    });
    const line = await this.line();
    if (line.startsWith("+")) return line.slice(1);
    throw sideError("source", `${words[0]}: ${replyText(new Error(line.slice(1)))}`);
  }

  /** The next line. The server sends empty lines while it prepares the data. */
  private async line(): Promise<string> {
    let bytes = Buffer.alloc(0);
    for (;;) {
      const end = bytes.indexOf("\n");
      if (end > 1) {
        this.rest = bytes.subarray(end + 1);
        return bytes.toString("latin1", 0, end).trimEnd();
      }
      if (end >= 0) bytes = bytes.subarray(end + 1);
      else if (bytes.length > lineBytesMax)
        throw sideError("source", "it does not speak the Redis protocol");
      else bytes = Buffer.concat([bytes, await this.read()]);
    }
  }
}
