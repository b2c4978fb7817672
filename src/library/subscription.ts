/**
 * A subscription of the application to channels or patterns. Hazard: messages are published while a
 * log entry is being applied. The application's callback therefore runs later, so that it can
 * safely run commands and throw.
 * @module
 */
import { keepingAlive } from "../platform/process/scheduler.ts";
import { ReplyError, type Value, ValueReply } from "../resp/values.ts";
import { LocalConnection } from "./local-connection.ts";
import type { EmbeddedServer, ServerCall } from "./server.ts";

export interface Message {
  readonly channel: string;
  /** The pattern that the channel matched. Null for `subscribe`. */
  readonly pattern: string | null;
  /** The message as UTF-8 text and as raw bytes. */
  readonly text: string;
  readonly bytes: Buffer;
}

export interface Subscription {
  /**
   * Resolves when the subscription has ended: with null if it or the database was closed, otherwise
   * with the reason. The node ends it if its user loses the permission, or if its messages take
   * seconds to match or deliver.
   */
  readonly closed: Promise<ReplyError | null>;
  /** The callback receives no messages after this call. */
  close(): void;
  [Symbol.dispose](): void;
}

export type OnMessage = (message: Message) => void;

const forbidden = "NOPERM the user of this subscription may no longer use its channels";
const costly = "ERR the messages of this subscription take too long to match or deliver";

function messageOf(push: Value): Message {
  const [, ...parts] = push as Buffer[];
  const [channel, bytes] = parts.slice(-2);
  const pattern = parts.length > 2 ? parts[0].toString() : null;
  return { channel: channel.toString(), pattern, text: bytes.toString(), bytes };
}

/**
 * An open subscription keeps the process alive, as the connection of a Redis client does.
 * @param call - SUBSCRIBE or PSUBSCRIBE.
 * @throws ReplyError if the user lacks the permission, or if there are too many names.
 */
export function subscribe(
  server: EmbeddedServer,
  user: string | null,
  call: ServerCall,
  onMessage: OnMessage,
): Subscription {
  const connection = new LocalConnection(server.redis);
  const reply = new ValueReply();
  void server.run(user, call, reply, connection);
  const first = reply.take();
  if (first instanceof ReplyError) throw first;
  const { promise: closed, resolve } = Promise.withResolvers<ReplyError | null>();
  void keepingAlive(() => closed);
  const end = (reason: ReplyError | null): void => {
    resolve(reason);
    detach();
    connection.gone();
  };
  const userChanged = (): void => {
    try {
      server.check(user, call, connection);
    } catch {
      end(new ReplyError(forbidden));
    }
  };
  const detach = user === null ? () => {} : server.redis.engine.attach({ userChanged });
  connection.onKill = () => end(new ReplyError(costly));
  connection.onPush = (push) =>
    queueMicrotask(() => {
      if (!connection.closed) onMessage(messageOf(push));
    });
  const close = (): void => end(null);
  return { closed, close, [Symbol.dispose]: close };
}
