/**
 * Publish and subscribe within one process (redis.io, Pub/Sub). Messages are not stored.
 * Hazard: a script can publish a million messages, and each may be compared with every pattern.
 * The subscribers whose patterns take too long are disconnected, so that none misses a message
 * silently.
 * @module
 */

import { longNameBytesMax, longNamesMax, shortNameBytesMax } from "../../../base/long-names.ts";
import type { Reply } from "../../../resp/reply.ts";
import type { Args } from "../../../state/commands/args.ts";
import { globMatches, type StepMeter } from "../../../state/commands/glob.ts";
import type { SubscribersByChannel } from "../../../state/commands/scripting/subscribers.ts";
import { nameOverheadBytes } from "../client-eviction.ts";
import type { ClientConnection, PubSub, SubscriptionKind } from "../context.ts";
import type { Host } from "../host.ts";
import { PatternIndex } from "./pattern-index.ts";
import { switchChannel } from "./sentinel.ts";
import { SubscriberCounts } from "./subscriber-counts.ts";

type Listeners = Map<string, Set<ClientConnection>>;

/** `steps` is the work spent on matching it in this tick. */
interface Pattern extends StepMeter {
  readonly text: string;
  readonly bytes: Buffer;
}

/**
 * Subscribers are disconnected once all patterns have taken this many steps in one tick (a few
 * seconds).
 */
const stepsMax = 400_000_000;
/** The fraction of the count that remains afterwards. */
const remainingShare = 3 / 4;
const costlyReason = "its patterns take too long to match the published channels";

type Audience = (client: ClientConnection) => boolean;

function latin1(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** A pattern is kept as text and as bytes. */
const subscriptionBytes = ({ length }: string): number => 2 * (length + nameOverheadBytes);

/** Sends a message to all clients. @returns the number of recipients. */
function sendTo(
  clients: ReadonlySet<ClientConnection>,
  write: (out: Reply) => void,
  isMeant?: Audience,
): number {
  const all = isMeant === undefined ? [...clients] : [...clients].filter(isMeant);
  for (const client of all) {
    client.reply.unmuted(write);
    client.wake();
  }
  return all.length;
}

export class PubSubChannels implements PubSub {
  private readonly listeners: Record<SubscriptionKind, Listeners> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map(),
  };
  readonly counts = new SubscriberCounts();
  /** Called after a client has subscribed (1) or unsubscribed (-1). */
  onChange: (kind: SubscriptionKind, name: string, change: number) => void = () => {};
  private readonly patterns = new PatternIndex<Pattern>();
  /** The patterns that have done matching work in this tick. */
  private used: Pattern[] = [];
  /** Number of long names in `listeners`. */
  private longNames = 0;
  /** Total matching steps of all patterns in this tick. */
  private steps = 0;
  /** Tests may lower this value. */
  stepsMax = stepsMax;
  private readonly host: Pick<Host, "tick" | "disconnected">;

  constructor(host: Pick<Host, "tick" | "disconnected">) {
    this.host = host;
  }

  publish(channel: string, message: Buffer, isMeant?: Audience): number {
    // Sentinel clients send their password to the address in such a message.
    if (channel === switchChannel && isMeant === undefined) return 0;
    let count = this.deliver("channels", "message", channel, message, isMeant);
    if (this.patternCount === 0) return count;
    const name = latin1(channel);
    for (const pattern of this.patterns.candidates(channel)) {
      if (!this.matches(pattern, name)) continue;
      const clients = this.listeners.patterns.get(pattern.text);
      if (clients === undefined) continue;
      count += sendTo(
        clients,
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
    const name = latin1(channel);
    for (const pattern of this.patterns.candidates(channel))
      if (this.matches(pattern, name)) count += this.count("patterns", pattern.text);
    return count;
  }

  private matches(pattern: Pattern, name: Buffer): boolean {
    if (this.steps === 0) this.host.tick(() => this.forgetSteps());
    const before = pattern.steps;
    if (before === 0) this.used.push(pattern);
    const matches = globMatches(pattern.bytes, name, pattern);
    this.steps += pattern.steps - before;
    if (this.steps > this.stepsMax) this.disconnectCostly();
    return matches;
  }

  private forgetSteps(): void {
    this.steps = 0;
    for (const pattern of this.used) pattern.steps = 0;
    this.used = [];
  }

  /** Disconnects the subscribers whose patterns have taken at least the average number of steps. */
  private disconnectCostly(): void {
    const costs = new Map<ClientConnection, number>();
    let sum = 0;
    for (const { text, steps } of this.used)
      for (const client of this.listeners.patterns.get(text) ?? []) {
        costs.set(client, (costs.get(client) ?? 0) + steps);
        sum += steps;
      }
    for (const [client, steps] of costs) {
      if (steps < sum / costs.size) continue;
      this.host.disconnected(client.address, costlyReason);
      client.kill();
    }
    this.steps = this.stepsMax * remainingShare;
  }

  hasRoomFor(kind: SubscriptionKind, names: readonly string[]): boolean {
    const long = names.filter(({ length }) => length > shortNameBytesMax);
    if (long.length > longNamesMax || long.some(({ length }) => length > longNameBytesMax))
      return false;
    const added = long.filter((name) => !this.listeners[kind].has(name));
    return this.longNames + added.length <= longNamesMax;
  }

  publishShard(channel: string, message: Buffer): number {
    return this.deliver("shardChannels", "smessage", channel, message);
  }

  private deliver(
    kind: SubscriptionKind,
    word: string,
    channel: string,
    message: Buffer,
    isMeant?: Audience,
  ): number {
    const clients = this.listeners[kind].get(channel);
    if (clients === undefined) return 0;
    return sendTo(
      clients,
      (out) => {
        out.push(3);
        out.bulkText(word);
        out.bulk(latin1(channel));
        out.bulk(message);
      },
      isMeant,
    );
  }

  subscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void {
    client.session[kind].add(name);
    const clients = this.listeners[kind].get(name);
    if (clients?.has(client) === true) return;
    client.session.subscribedBytes += subscriptionBytes(name);
    this.listeners[kind].set(name, (clients ?? new Set<ClientConnection>()).add(client));
    this.changed(kind, name, 1);
    if (clients !== undefined) return;
    if (name.length > shortNameBytesMax) this.longNames++;
    if (kind === "patterns") this.patterns.add(name, { text: name, bytes: latin1(name), steps: 0 });
  }

  unsubscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void {
    client.session[kind].delete(name);
    const clients = this.listeners[kind].get(name);
    if (clients?.delete(client) !== true) return;
    client.session.subscribedBytes -= subscriptionBytes(name);
    this.changed(kind, name, -1);
    if (clients.size > 0) return;
    this.listeners[kind].delete(name);
    if (name.length > shortNameBytesMax) this.longNames--;
    if (kind === "patterns") this.patterns.delete(name);
  }

  private changed(kind: SubscriptionKind, name: string, change: number): void {
    this.counts.add(kind, name, change);
    this.onChange(kind, name, change);
  }

  forScript(args: Args): SubscribersByChannel {
    return this.counts.forScript(args);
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

  get patternCount(): number {
    return this.listeners.patterns.size;
  }
}
