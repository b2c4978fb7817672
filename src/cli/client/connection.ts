/**
 * One connection of `strongroom cli`, with one request at a time. The import's client does not fit,
 * because it receives without a limit, whereas a subscriber must wait for its output.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { connectOutgoing, type Outgoing, type ServerAddress } from "../../platform/net/outgoing.ts";
import { ReplyReader } from "../../resp/replies.ts";
import { encodeRequest, type Word } from "../../resp/requests.ts";
import type { Value } from "../../resp/values.ts";

export function addressText({ host, port, path }: ServerAddress): string {
  return path ?? `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

function reasonOf(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code ?? message;
}

export class Connection {
  /** Why the connection has ended, or null while it is open. */
  ended: string | null = null;
  private hasReplied = false;
  private readonly name: string;
  private readonly socket: Outgoing;
  private readonly replies = new ReplyReader();
  /** A read is always pending, so that the end of an idle connection is noticed. */
  private reading: Promise<void>;

  private constructor(socket: Outgoing, name: string) {
    this.socket = socket;
    this.name = name;
    this.reading = this.read();
  }

  /** @throws CLIENT_CONNECT_FAILED. */
  static async open(address: ServerAddress): Promise<Connection> {
    const name = addressText(address);
    const socket = await connectOutgoing({ ...address, idleMsMax: 0 }).catch((cause) => {
      throw new StrongroomError("CLIENT_CONNECT_FAILED", `${name}: ${reasonOf(cause)}`, { cause });
    });
    return new Connection(socket, name);
  }

  /**
   * Error replies are returned as values.
   * @throws CLIENT_CONNECTION_LOST, or CLIENT_CONNECT_FAILED if the server has never replied.
   */
  call(words: readonly Word[]): Promise<Value> {
    void this.send(encodeRequest(...words));
    return this.receive();
  }

  /** Resolves when the socket accepts more. A failure ends the connection, as `receive` reports. */
  send(bytes: Uint8Array): Promise<void> {
    return this.socket.write(bytes).catch((error) => this.close(reasonOf(error)));
  }

  /** Waits for the next reply or message. @throws like `call`. */
  async receive(): Promise<Value> {
    for (;;) {
      const value = this.replies.take();
      this.hasReplied ||= value !== undefined;
      if (value !== undefined) return value;
      if (this.ended !== null) {
        const code = this.hasReplied ? "CLIENT_CONNECTION_LOST" : "CLIENT_CONNECT_FAILED";
        throw new StrongroomError(code, `${this.name}: ${this.ended}`);
      }
      await this.reading;
      this.reading = this.read();
    }
  }

  close(reason = "interrupted"): void {
    this.ended ??= reason;
    this.socket.close();
  }

  private async read(): Promise<void> {
    try {
      const bytes = await this.socket.read();
      if (bytes === null) this.close("closed by the server");
      else this.replies.feed(bytes);
    } catch (error) {
      this.close(reasonOf(error));
    }
  }
}
