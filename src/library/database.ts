/**
 * The commands of the library on one database, with the permissions of one user.
 * @module
 */
// biome-ignore-all lint/complexity/noArguments: a rest parameter would show in the public types.

import type { Value } from "../resp/values.ts";
import { checkArguments } from "./arguments.ts";
import type { LibraryClient } from "./client.ts";
import type { Argument, Command, RepliesOf, Reply, ReplyOf } from "./replies.ts";
import type { OnMessage, Subscription } from "./subscription.ts";

/**
 * A reply with bulk strings as bytes. The keys of a Map are strings with one character per byte.
 */
export type BytesReply = Value;

/** The state of some keys at the time of `watch`. It does not have to be closed. */
export interface Watch {
  /**
   * Like `Database.transaction`, but runs nothing and returns null if any of the keys has changed.
   */
  transaction<const Commands extends readonly Command[]>(
    commands: Commands,
  ): Promise<RepliesOf<Commands> | null>;
}

/** Converts bulk strings to text. */
function textOf(value: Value): Reply {
  if (Buffer.isBuffer(value)) return value.toString("utf8");
  if (Array.isArray(value)) return value.map(textOf);
  if (value instanceof Set) return new Set([...value].map(textOf));
  if (value instanceof Map)
    return new Map([...value].map(([key, one]) => [textOf(bytesOfKey(key)), textOf(one)]));
  return value;
}

const bytesOfKey = (key: Value): Value =>
  typeof key === "string" ? Buffer.from(key, "latin1") : key;

/** Commands on one of the databases. */
export class Database {
  readonly #session: LibraryClient;
  readonly #db: number;
  readonly #user: string | null;

  /** Do not call directly. Use `open`, `select` or `as` instead. */
  constructor(session: LibraryClient, db: number, user: string | null = null) {
    this.#session = session;
    this.#db = db;
    this.#user = user;
  }

  /**
   * Returns the same database with the permissions of an ACL user. No password is required.
   * Commands throw a ReplyError with the code NOPERM if they lack the permission, or if the user
   * does not exist or is disabled.
   * @throws TypeError if the name is not a string, or if this handle already belongs to a user.
   */
  as(user: string): Database {
    checkArguments("as", arguments);
    if (this.#user !== null)
      throw new TypeError("a user's handle cannot act as another user; call as on the database");
    return new Database(this.#session, this.#db, user);
  }

  /**
   * Runs a data command, or PUBLISH, SPUBLISH, PUBSUB, CONFIG, INFO, PING, ECHO or TIME. Commands
   * take effect in the order of the calls. JavaScript limits the number of arguments in a call, so
   * for tens of thousands, use `transaction`, which takes arrays.
   * @throws ReplyError for an error reply; StrongroomError if the node refuses the command.
   */
  async execute<Name extends string, const Args extends readonly Argument[]>(
    name: Name,
    ...args: Args
  ): Promise<ReplyOf<Name, Args>> {
    const reply = await this.#session.call(this.#user, this.#db, [name, ...args]);
    return textOf(reply) as ReplyOf<Name, Args>;
  }

  /** Like `execute`, but returns bulk strings as bytes. */
  async executeBytes(name: string, ...args: Argument[]): Promise<BytesReply> {
    return this.#session.call(this.#user, this.#db, [name, ...args]);
  }

  /**
   * Runs commands as one transaction (MULTI … EXEC). If a command fails, its result is a ReplyError
   * and the others still take effect, as in Redis.
   */
  async transaction<const Commands extends readonly Command[]>(
    commands: Commands,
  ): Promise<RepliesOf<Commands>> {
    checkArguments("transaction", arguments);
    return textOf(await this.#session.transaction(this.#user, this.#db, commands)) as never;
  }

  /**
   * Like WATCH, records the state of keys after the earlier calls. Each call has its own result, so
   * concurrent tasks do not interfere with each other.
   * @throws ReplyError if no keys are given or permission is denied.
   */
  async watch(...keys: Argument[]): Promise<Watch> {
    const session = this.#session;
    const user = this.#user;
    const db = this.#db;
    const tokens = await session.watch(user, db, keys);
    return {
      async transaction(commands) {
        checkArguments("transaction", arguments);
        return textOf(await session.transaction(user, db, commands, tokens)) as never;
      },
    };
  }

  /**
   * Sends a message after the earlier calls. Messages are not stored.
   * @returns the number of subscribers, in the library and on sockets.
   */
  async publish(channel: Argument, message: Argument): Promise<number> {
    checkArguments("publish", arguments);
    return this.execute("PUBLISH", channel, message);
  }

  /**
   * Calls `onMessage`, in order, for every later message on the channels, whether it comes from the
   * library, a client, a script or a keyspace event. A subscription keeps the process alive. An
   * exception thrown by `onMessage` becomes an uncaught exception.
   * @throws ReplyError if no channels are given or permission is denied.
   */
  async subscribe(
    channels: Argument | readonly Argument[],
    onMessage: OnMessage,
  ): Promise<Subscription> {
    checkArguments("subscribe", arguments);
    return this.#session.subscribe(this.#user, "subscribe", channels, onMessage);
  }

  /** Like `subscribe`, but for all channels that match glob patterns such as `news.*`. */
  async psubscribe(
    patterns: Argument | readonly Argument[],
    onMessage: OnMessage,
  ): Promise<Subscription> {
    checkArguments("psubscribe", arguments);
    return this.#session.subscribe(this.#user, "psubscribe", patterns, onMessage);
  }
}
