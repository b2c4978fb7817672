/**
 * Learns which keys of a source change: through client-side caching in broadcast mode, or else
 * through keyspace notifications. Neither reports every change; follower.ts covers the gaps. See
 * https://redis.io/docs/latest/develop/reference/client-side-caching/ and
 * https://redis.io/docs/latest/develop/pubsub/keyspace-notifications/.
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { withTimeout } from "../../base/timeout.ts";
import { keepAliveScheduler } from "../../platform/process/scheduler.ts";
import { ReplyError, type Value } from "../../resp/values.ts";
import { RedisClient } from "../client.ts";
import { owns, type Shard, withClient } from "../shards.ts";
import { canaryCommands, canaryKey, isCanary } from "./canary.ts";

/** A proxy may deliver events this much later than replies. */
const canaryMsMax = 2000;
const canaryPollMs = 50;

type FeedKind = "client tracking" | "keyspace notifications";

export class ChangeFeed {
  kind: FeedKind = "client tracking";
  /** The keys to read again, with one character per byte. They may be in any database. */
  readonly dirty = new Set<string>();
  /** True once the source has reported a key. */
  hasReported = false;
  /** True once the source has reported FLUSHDB or FLUSHALL. */
  isFlushed = false;
  readonly client: RedisClient;
  private readonly master: Shard;
  private readonly canary: string;
  private readonly canaryEvents = new Set<string>();

  private constructor(client: RedisClient, master: Shard, owner: string) {
    this.client = client;
    this.master = master;
    this.canary = canaryKey(master, owner);
    client.keepAlive();
    client.takeMessage = (value) => this.take(value);
  }

  /** @returns null if the source has no working feed. @throws IMPORT_SOURCE_FAILED */
  static async open(master: Shard, owner: string): Promise<ChangeFeed | null> {
    const feed = new ChangeFeed(await RedisClient.open(master.endpoint, "source"), master, owner);
    let works = false;
    try {
      works = (await feed.track()) || (await feed.subscribe());
      return works ? feed : null;
    } finally {
      if (!works) feed.client.close();
    }
  }

  /** Waits until all changes that precede the call have been reported. */
  async catchUp(): Promise<void> {
    // Redis sends the invalidations of an event loop iteration after the replies of that iteration.
    await this.client.call("PING");
    await this.client.call("PING");
  }

  /**
   * Writes and deletes the canary key.
   * @returns whether all events arrived, or null if the source does not accept writes now.
   */
  async testNotifications(): Promise<boolean | null> {
    const commands = canaryCommands(this.canary);
    this.canaryEvents.clear();
    const replies = await withClient(RedisClient.open(this.master.endpoint, "source"), (client) =>
      withTimeout(keepAliveScheduler, canaryMsMax, client.exchange(commands), () => null),
    );
    if (replies === null || replies[0] instanceof ReplyError) return null;
    // The events of a type that the user may not write cannot be tested. Before Redis 8, no ACL
    // category includes the commands of modules.
    const isDenied = (n: number) =>
      replies[n] instanceof ReplyError && replies[n].code === "NOPERM";
    if (commands.some(([name], n) => !name.includes(".") && isDenied(n))) return false;
    const accepted = commands.filter((_, n) => !(replies[n] instanceof ReplyError));
    for (let waitedMs = 0; waitedMs < canaryMsMax; waitedMs += canaryPollMs) {
      await this.catchUp();
      if (accepted.every(([name]) => this.canaryEvents.has(String(name)))) return true;
      await delay(canaryPollMs);
    }
    return false;
  }

  private async accepts(...words: string[]): Promise<boolean> {
    return !((await this.client.exchange([words]))[0] instanceof ReplyError);
  }

  /** The connection redirects to itself, so tracking cannot end unless the connection does. */
  private async track(): Promise<boolean> {
    const [id] = await this.client.exchange([["CLIENT", "ID"]]);
    if (id instanceof ReplyError) return false;
    if (!(await this.accepts("CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", `${id}`)))
      return false;
    if (await this.accepts("SUBSCRIBE", "__redis__:invalidate")) return true;
    await this.client.call("CLIENT", "TRACKING", "OFF");
    return false;
  }

  private async subscribe(): Promise<boolean> {
    this.kind = "keyspace notifications";
    if (!(await this.accepts("PSUBSCRIBE", "__key*@*__:*"))) return false;
    return (await this.testNotifications()) === true;
  }

  /** @returns false if the value is a reply rather than a message. */
  private take(value: Value): boolean {
    if (!Array.isArray(value)) return false;
    const kind = String(value[0]);
    if (kind === "pmessage") this.takeEvent(value[2] as Buffer, value[3] as Buffer);
    else if (kind !== "message") return false;
    else if (value[2] === null) this.isFlushed = true;
    else for (const key of [value[2]].flat()) this.add(key as Buffer);
    return true;
  }

  private takeEvent(channel: Buffer, message: Buffer): void {
    const name = channel.subarray(channel.indexOf(":") + 1);
    const isByKey = channel.toString("latin1", 0, 10) === "__keyspace";
    const key = isByKey ? name : message;
    const event = String(isByKey ? message : name);
    if (key.toString("latin1") === this.canary) this.canaryEvents.add(event);
    // The import's own reads of deleted keys cause misses.
    else if (event !== "keymiss") this.add(key);
  }

  private add(key: Buffer): void {
    this.hasReported = true;
    if (owns(this.master, key) && !isCanary(key)) this.dirty.add(key.toString("latin1"));
  }
}
