/**
 * The connection with which the library runs commands of the Redis server, such as PUBLISH. It has
 * no socket, and the server does not list it. So CLIENT KILL and `timeout` cannot close it.
 * @module
 */
import type { Reply } from "../resp/reply.ts";
import { type Value, ValueReply } from "../resp/values.ts";
import { Connection } from "../servers/redis/connection/connection.ts";
import type { Transport } from "../servers/redis/connection-api.ts";
import type { RedisServer } from "../servers/redis/server/server.ts";

/** Client ids start at 1. */
export const localId = 0;

const noSocket: Transport = {
  address: "library",
  localAddress: "library",
  unix: true,
  fd: -1,
  unsentBytes: 0,
  sentMark: 0,
  flush() {},
  pause() {},
  resume() {},
  end() {},
  destroy() {},
};

export class LocalConnection extends Connection {
  /** Receives each message of a subscription. It must not run commands. */
  onPush: (message: Value) => void = () => {};
  onKill: () => void = () => {};
  private readonly pushes = new ValueReply();

  constructor(server: RedisServer) {
    super(server, noSocket, localId, server.buffers);
    this.session.authenticated = true;
  }

  override get remoteHost(): string {
    return "library";
  }

  override get reply(): Reply {
    return this.pushes;
  }

  override wake(): void {
    while (this.pushes.complete > 0) this.onPush(this.pushes.take());
  }

  override kill(): void {
    super.kill();
    this.onKill();
  }
}
