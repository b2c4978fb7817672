/**
 * Implements Watch: connections that run MONITOR or subscribe to a channel, and whose events a
 * caller collects by polling. Hazard: a busy node produces events much faster than a browser can
 * show them, so a watch keeps a bounded number between two calls, and ends when the calls stop.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { WatchRequest } from "../../../proto/strongroom/admin/v1/data_pb.ts";
import type { User } from "../../../state/acl/user.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import { type Actor, mayRun, readsAllKeys, userOf } from "./actor.ts";
import { CallConnection } from "./connection.ts";
import { errorOf, lineBytesMax, type Reply, type ReplyLimits, textOf } from "./replies.ts";

const watchLimits = {
  idleMsMax: 10_000,
  countMax: 32,
  ofUserMax: 4,
  channelBytesMax: 1024,
  eventsMax: 200,
} as const;

const replyLimits: ReplyLimits = {
  stringBytesMax: 1024,
  totalBytesMax: 1 << 20,
  itemsMax: 20_000,
  repliesMax: watchLimits.eventsMax,
};

interface Watch {
  readonly owner: string;
  /** The command that it has sent, in lower case. */
  readonly command: string;
  readonly connection: CallConnection;
  cancelExpiry(): void;
}

const forbidden = (why: string) => new StrongroomError("DATA_FORBIDDEN", why);

/** @throws DATA_FORBIDDEN. */
function requirePermitted(user: User, command: string): void {
  if (!mayRun(user, command)) throw forbidden(`the user may not run ${command.toUpperCase()}`);
  if (command === "monitor" && !readsAllKeys(user))
    throw forbidden("MONITOR can show any key, so it requires access to all keys");
}

/** A line has the form `SECONDS [DATABASE CLIENT] "COMMAND" …`. */
function commandEvents(reply: Reply) {
  const [, seconds, source, text] = /^([\d.]+) \[(.*?)\] (".*)$/.exec(textOf(reply)) ?? [];
  if (text === undefined) return [];
  const timeMs = BigInt(Math.round(Number(seconds) * 1000));
  const cut = reply.length + 1 >= lineBytesMax;
  return [
    { timeMs, source: Buffer.from(source, "latin1"), text: Buffer.from(text, "latin1"), cut },
  ];
}

/** Keyspace notifications contain key names, so they require access to all keys. */
function messageEvents({ items, length }: Reply, user: User, nowMs: number) {
  if (items.length < length || length < 3) return [];
  const [channel, message] = items.slice(-2);
  if (/^__(sub)?key/.test(textOf(channel)) && !readsAllKeys(user)) return [];
  const cut = message.text.length < message.length;
  return [{ timeMs: BigInt(nowMs), source: channel.text, text: message.text, cut }];
}

export class Watches {
  readonly #all = new Map<string, Watch>();

  /** @throws DATA_FORBIDDEN, ADMIN_BUSY, ADMIN_REQUEST_INVALID. */
  async answer(server: RedisServer, actor: Actor, request: WatchRequest) {
    const user = userOf(server.users, actor);
    if (user === null) throw forbidden("this node's group has no such user or password");
    const { watchId, stop } = request;
    if (watchId === "") return { watchId: await this.#start(server, user, actor, request) };
    const watch = this.#all.get(watchId);
    if (watch?.owner !== user.name) return { ended: true };
    const { command, connection } = watch;
    // The user's rules may have changed since the last call.
    requirePermitted(user, command);
    const { replies, skipped } = connection.takePushed();
    const events = replies.flatMap((reply) =>
      command === "monitor" ? commandEvents(reply) : messageEvents(reply, user, Date.now()),
    );
    const ended = stop || connection.isClosed;
    if (ended) this.#end(watchId);
    else this.#renew(server, watchId, watch);
    return { watchId, events, skipped, ended };
  }

  async #start(server: RedisServer, user: User, actor: Actor, request: WatchRequest) {
    const { monitor, channel, literal } = request;
    const { countMax, ofUserMax, channelBytesMax } = watchLimits;
    if (monitor === channel.length > 0 || channel.length > channelBytesMax)
      throw new StrongroomError(
        "ADMIN_REQUEST_INVALID",
        "give monitor, or a channel of up to 1 KiB",
      );
    const isPattern = !literal && /[*?[]/.test(Buffer.from(channel).toString("latin1"));
    const command = monitor ? "monitor" : isPattern ? "psubscribe" : "subscribe";
    requirePermitted(user, command);
    const own = [...this.#all.values()].filter(({ owner }) => owner === user.name);
    if (this.#all.size >= countMax || own.length >= ofUserMax)
      throw new StrongroomError("ADMIN_BUSY", "too many feeds are open");
    const connection = new CallConnection(server, user, actor.address, replyLimits);
    const id = server.host.random.secret(16, "console-handle").toString("hex");
    const watch = { owner: user.name, command, connection, cancelExpiry() {} };
    this.#all.set(id, watch);
    this.#renew(server, id, watch);
    const [reply] = await connection.send([monitor ? [command] : [command, channel]]);
    const error = errorOf(reply);
    if (error === null) return id;
    this.#end(id);
    // The text of the error may quote the channel.
    throw forbidden(`${command.toUpperCase()} was refused with ${error.split(" ")[0]}`);
  }

  #renew({ host }: RedisServer, id: string, watch: Watch): void {
    watch.cancelExpiry();
    watch.cancelExpiry = host.later(watchLimits.idleMsMax, () => this.#end(id));
  }

  #end(id: string): void {
    const watch = this.#all.get(id);
    this.#all.delete(id);
    watch?.cancelExpiry();
    watch?.connection.end();
  }
}
