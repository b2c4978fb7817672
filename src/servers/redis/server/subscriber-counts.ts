/**
 * Counts the subscribers of the whole group, for PUBLISH and PUBSUB. Hazard: this node cannot
 * disconnect another node's subscriber whose patterns are costly, so it limits the matching itself.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";
import { globMatches } from "../../../state/commands/glob.ts";
import {
  channelBytesMax,
  channelsMax,
  noSubscribers,
  type Subscribers,
  type SubscribersByChannel,
} from "../../../state/commands/scripting/subscribers.ts";
import { nameOverheadBytes } from "../client-eviction.ts";
import { type GroupSubscribers, type SubscriptionKind, switchChannel } from "../pubsub-api.ts";
import { PatternIndex } from "./pattern-index.ts";

/** If there are at most this many channels, each script is told about all of them. */
const unnamedMax = 8;
/** Arguments of a script that may be channels. */
const argumentsMax = 1024;
/** Matching steps after which patterns are no longer counted, in one tick and for one script. */
const tickStepsMax = 200_000_000;
const scriptStepsMax = 1_000_000;

export class SubscriberCounts implements GroupSubscribers {
  bytes = 0;
  /** Subscribers on this node and on the nodes that report to it. */
  private readonly sums: Record<SubscriptionKind, Map<string, number>> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map(),
  };
  private readonly patterns = new PatternIndex<{ name: string; bytes: Buffer }>();
  private readonly meter = { steps: 0 };
  private readonly afterTick: (job: () => void) => void;
  private readonly forgetSteps = (): void => {
    this.meter.steps = 0;
  };

  constructor(afterTick: (job: () => void) => void) {
    this.afterTick = afterTick;
  }

  /** @param change - Negative if subscribers have left. */
  add(kind: SubscriptionKind, name: string, change: number): void {
    const before = this.count(kind, name);
    const sum = before + change;
    if (sum > 0) this.sums[kind].set(name, sum);
    else this.sums[kind].delete(name);
    const added = Number(sum > 0) - Number(before > 0);
    this.bytes += added * (kind === "patterns" ? 2 : 1) * (name.length + nameOverheadBytes);
    if (kind !== "patterns") return;
    if (sum <= 0) this.patterns.delete(name);
    else if (before === 0) this.patterns.add(name, { name, bytes: Buffer.from(name, "latin1") });
  }

  names(kind: SubscriptionKind): string[] {
    return [...this.sums[kind].keys()];
  }

  count(kind: SubscriptionKind, name: string): number {
    return this.sums[kind].get(name) ?? 0;
  }

  get patternCount(): number {
    return this.sums.patterns.size;
  }

  receivers(channel: string): number {
    if (channel === switchChannel) return 0;
    return this.count("channels", channel) + this.matching(channel, tickStepsMax);
  }

  get(channel: string, stepsMax = tickStepsMax): Subscribers {
    return {
      direct: this.count("channels", channel),
      matching: this.matching(channel, stepsMax),
      shard: this.count("shardChannels", channel),
    };
  }

  private get channelCount(): number {
    return this.sums.channels.size + this.sums.shardChannels.size;
  }

  get areFew(): boolean {
    return this.channelCount <= unnamedMax && this.patternCount === 0;
  }

  forScript(args: Args, asked?: SubscribersByChannel): SubscribersByChannel {
    if (this.channelCount + this.patternCount === 0) return noSubscribers;
    const names: string[] = [];
    for (let n = 2; n < Math.min(args.count, argumentsMax); n++)
      if (args.length(n) <= channelBytesMax) names.push(args.text(n));
    // Pending writes can make a script ask about other channels than in its dry run.
    if (this.channelCount <= (asked === undefined ? unnamedMax : channelsMax))
      names.unshift(...this.names("channels"), ...this.names("shardChannels"));
    const found = new Map(asked);
    const stepsMax = Math.min(tickStepsMax, this.meter.steps + scriptStepsMax);
    for (const name of names) {
      if (found.size === channelsMax) break;
      if (name.length > channelBytesMax || found.has(name)) continue;
      const counts = this.get(name, stepsMax);
      if (counts.direct + counts.matching + counts.shard > 0) found.set(name, counts);
    }
    return found;
  }

  private matching(channel: string, stepsMax: number): number {
    const { meter } = this;
    if (this.patternCount === 0 || meter.steps > stepsMax) return 0;
    if (meter.steps === 0) this.afterTick(this.forgetSteps);
    const candidates = this.patterns.candidates(channel);
    meter.steps += 1 + 10 * candidates.length;
    if (candidates.length === 0) return 0;
    const text = Buffer.from(channel, "latin1");
    let sum = 0;
    for (const { name, bytes } of candidates) {
      if (meter.steps > stepsMax) break;
      if (globMatches(bytes, text, meter)) sum += this.count("patterns", name);
    }
    return sum;
  }
}
