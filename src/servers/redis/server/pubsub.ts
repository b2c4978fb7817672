/**
 * Publish and subscribe within one process (redis.io, Pub/Sub). Messages are not stored.
 * Hazard: a script can publish a million messages, and each may be compared with every pattern and
 * sent to every client. The subscribers that take too long are disconnected, so that none misses a
 * message silently.
 * @module
 */

import { longNameBytesMax, longNamesMax, shortNameBytesMax } from "../../../base/long-names.ts";
import type { Reply } from "../../../resp/reply.ts";
import { globMatches } from "../../../state/commands/glob.ts";
import type { ClientConnection } from "../client-connection.ts";
import { nameOverheadBytes } from "../client-eviction.ts";
import type { MessageKind } from "../cluster-api.ts";
import type { ServerContext } from "../context.ts";
import { deliverTo } from "../delivery.ts";
import { type PubSub, type SubscriptionKind, switchChannel } from "../pubsub-api.ts";
import { PatternIndex } from "./pattern-index.ts";
import { SubscriberCounts } from "./subscriber-counts.ts";

type Listeners = Map<string, Set<ClientConnection>>;

interface Pattern {
  readonly bytes: Buffer;
  readonly clients: ReadonlySet<ClientConnection>;
}

/**
 * Once matching and delivery have taken this many steps in one tick (a few seconds), each
 * subscriber is limited to its share of them.
 */
const stepsMax = 400_000_000;
/** After this many steps (about 100 ms), messages that can wait are published in a later turn. */
const turnStepsMax = 4_000_000;
/** Finding, sorting and attributing a candidate takes far longer than a short comparison. */
const candidateSteps = 100;
const deliverySteps = 100;
const costlyReason = "its messages take too long to match or deliver";

type Audience = (client: ClientConnection) => boolean;

function latin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** A name is kept for this node and for the group, and a pattern also in the index of each. */
function subscriptionBytes(kind: SubscriptionKind, { length }: string): number {
  return (kind === "patterns" ? 4 : 2) * (length + nameOverheadBytes);
}

export class PubSubChannels implements PubSub {
  private readonly listeners: Record<SubscriptionKind, Listeners> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map(),
  };
  readonly group = new SubscriberCounts((job) => this.server.host.tick(job));
  /** Called after a client has subscribed (1) or unsubscribed (-1). */
  onChange: (kind: SubscriptionKind, name: string, change: number) => void = () => {};
  private readonly patterns = new PatternIndex<Pattern>();
  /** The clients with patterns, and the one with the most, which is null after a change. */
  private readonly patternClients = new Set<ClientConnection>();
  private largest: ClientConnection | null = null;
  /** Number of long names in `listeners`. */
  private longNames = 0;
  /** The steps in this tick, in total and for each subscriber. */
  private steps = 0;
  private readonly stepsOf = new Map<ClientConnection, number>();
  /** Tests may lower this value. */
  stepsMax = stepsMax;
  private readonly server: Pick<ServerContext, "host" | "engine">;

  constructor(server: Pick<ServerContext, "host" | "engine">) {
    this.server = server;
  }

  /** Sends a message to all clients. @returns the number of recipients. */
  private sendTo(
    kind: SubscriptionKind,
    clients: ReadonlySet<ClientConnection>,
    write: (out: Reply) => void,
    isMeant?: Audience,
  ): number {
    const all = isMeant === undefined ? [...clients] : [...clients].filter(isMeant);
    const send = (client: ClientConnection): void => {
      if (!this.charge(client, deliverySteps)) return;
      client.reply.unmuted(write);
      client.wake();
    };
    for (const client of all) deliverTo(this.server.engine, client, kind, send);
    return all.length;
  }

  publish(channel: string, message: Buffer, isMeant?: Audience): number {
    // Sentinel clients send their password to the address in such a message.
    if (channel === switchChannel && isMeant === undefined) return 0;
    let count = this.sendOn("channels", "message", channel, message, isMeant);
    if (this.patternCount === 0) return count;
    const name = latin1(channel);
    for (const pattern of this.matching(channel, name)) {
      count += this.sendTo(
        "patterns",
        pattern.clients,
        (out) => {
          out.push(4);
          out.bulkText("pmessage");
          out.bulk(pattern.bytes);
          out.bulk(name);
          out.bulk(message);
        },
        isMeant,
      );
    }
    return count;
  }

  receivers(channel: string): number {
    if (channel === switchChannel) return 0;
    let count = this.count("channels", channel);
    if (this.patternCount === 0) return count;
    for (const { clients } of this.matching(channel, latin1(channel))) count += clients.size;
    return count;
  }

  candidateCount(channel: string): number {
    let count = this.count("channels", channel) + this.count("shardChannels", channel);
    if (this.patternCount === 0) return count;
    for (const { clients } of this.patterns.candidates(channel)) count += clients.size;
    return count;
  }

  /** A match is work of the pattern's oldest subscriber, and the search that of the largest one. */
  private matching(channel: string, name: Buffer): Pattern[] {
    const { engine } = this.server;
    const matches = (pattern: Pattern): boolean => {
      // If a subscriber runs out of steps, the comparison is repeated for the next one.
      for (const client of pattern.clients) {
        const meter = { steps: candidateSteps };
        const isMatch = deliverTo(engine, client, "patterns", () =>
          globMatches(pattern.bytes, name, meter, this.stepsLeft(client)),
        );
        if (this.charge(client, meter.steps)) return isMatch;
      }
      return false;
    };
    this.largest ??= [...this.patternClients].reduce((one, other) =>
      other.session.patterns.size > one.session.patterns.size ? other : one,
    );
    return deliverTo(engine, this.largest, "patterns", () =>
      this.patterns.candidates(channel).filter(matches),
    );
  }

  get isTurnLong(): boolean {
    return this.steps > turnStepsMax;
  }

  private stepsLeft(client: ClientConnection): number {
    const { stepsMax, stepsOf } = this;
    // Disconnected subscribers still count, or their shares would be spent again.
    const share = Math.floor(stepsMax / Math.max(1, stepsOf.size, this.patternClients.size));
    return Math.max(0, stepsMax - this.steps, share - (stepsOf.get(client) ?? 0));
  }

  /** @returns false if the subscriber had too few steps left, and has been disconnected. */
  private charge(client: ClientConnection, steps: number): boolean {
    if (this.steps === 0) this.server.host.tick(this.forgetSteps);
    const isAllowed = steps <= this.stepsLeft(client);
    this.steps += steps;
    this.stepsOf.set(client, (this.stepsOf.get(client) ?? 0) + steps);
    if (isAllowed) return true;
    this.server.host.disconnected(client.address, costlyReason);
    client.kill();
    return false;
  }

  private readonly forgetSteps = (): void => {
    this.steps = 0;
    this.stepsOf.clear();
  };

  hasRoomFor(kind: SubscriptionKind, names: readonly string[]): boolean {
    const long = names.filter(({ length }) => length > shortNameBytesMax);
    if (long.length > longNamesMax || long.some(({ length }) => length > longNameBytesMax))
      return false;
    const added = long.filter((name) => !this.listeners[kind].has(name));
    return this.longNames + added.length <= longNamesMax;
  }

  deliver(kind: MessageKind, channel: string, message: Buffer, isMeant?: Audience): number {
    if (kind === "channels") return this.publish(channel, message, isMeant);
    return this.sendOn(kind, "smessage", channel, message, isMeant);
  }

  private sendOn(
    kind: SubscriptionKind,
    word: string,
    channel: string,
    message: Buffer,
    isMeant?: Audience,
  ): number {
    const clients = this.listeners[kind].get(channel);
    if (clients === undefined) return 0;
    const name = latin1(channel);
    return this.sendTo(
      kind,
      clients,
      (out) => {
        out.push(3);
        out.bulkText(word);
        out.bulk(name);
        out.bulk(message);
      },
      isMeant,
    );
  }

  subscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void {
    client.session[kind].add(name);
    const clients = this.listeners[kind].get(name) ?? new Set();
    if (clients.has(client)) return;
    client.session.subscribedBytes += subscriptionBytes(kind, name);
    this.listeners[kind].set(name, clients.add(client));
    this.changed(client, kind, name, 1);
    if (clients.size > 1) return;
    if (name.length > shortNameBytesMax) this.longNames++;
    if (kind === "patterns") this.patterns.add(name, { bytes: latin1(name), clients });
  }

  unsubscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void {
    client.session[kind].delete(name);
    const clients = this.listeners[kind].get(name);
    if (clients?.delete(client) !== true) return;
    client.session.subscribedBytes -= subscriptionBytes(kind, name);
    this.changed(client, kind, name, -1);
    if (clients.size > 0) return;
    this.listeners[kind].delete(name);
    if (name.length > shortNameBytesMax) this.longNames--;
    if (kind === "patterns") this.patterns.delete(name);
  }

  private changed(client: ClientConnection, kind: SubscriptionKind, name: string, change: number) {
    if (client.session.patterns.size > 0) this.patternClients.add(client);
    else this.patternClients.delete(client);
    if (kind === "patterns") this.largest = null;
    this.group.add(kind, name, change);
    this.onChange(kind, name, change);
  }

  dropAll(client: ClientConnection): void {
    for (const kind of ["channels", "patterns", "shardChannels"] as const)
      for (const name of [...client.session[kind]]) this.unsubscribe(client, kind, name);
  }

  names(kind: SubscriptionKind): string[] {
    return [...this.listeners[kind].keys()];
  }

  count(kind: SubscriptionKind, name: string): number {
    return this.listeners[kind].get(name)?.size ?? 0;
  }

  get isEmpty(): boolean {
    const { channels, patterns, shardChannels } = this.listeners;
    return channels.size + patterns.size + shardChannels.size === 0;
  }

  get patternCount(): number {
    return this.listeners.patterns.size;
  }
}
