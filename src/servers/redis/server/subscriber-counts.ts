/**
 * Counts the subscribers of the whole group, for PUBLISH and PUBSUB NUMSUB in scripts. Followers
 * report their counts to the leader, so the totals may be slightly stale.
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
import type { SubscriptionKind } from "../context.ts";

/**
 * If there are at most this many channels, each script is told about all of them, because it may
 * construct their names itself.
 */
const unnamedMax = 8;
/** Arguments of a script that may be channels. */
const argumentsMax = 1024;
/**
 * Limits on the work for one script: the number of pattern comparisons, and the length of a
 * pattern.
 */
const comparisonsMax = 1024;
const patternBytesMax = 128;

export class SubscriberCounts {
  /** Subscribers on this node and on the nodes that report to it. */
  private readonly sums: Record<SubscriptionKind, Map<string, number>> = {
    channels: new Map(),
    patterns: new Map(),
    shardChannels: new Map(),
  };

  /** @param change - Negative if subscribers have left. */
  add(kind: SubscriptionKind, name: string, change: number): void {
    if (name.length > (kind === "patterns" ? patternBytesMax : channelBytesMax)) return;
    const sum = (this.sums[kind].get(name) ?? 0) + change;
    if (sum > 0) this.sums[kind].set(name, sum);
    else this.sums[kind].delete(name);
  }

  /** @param args - The arguments of EVAL, EVALSHA or FCALL. */
  forScript(args: Args): SubscribersByChannel {
    const { channels, shardChannels, patterns } = this.sums;
    const exact = channels.size + shardChannels.size;
    if (exact + patterns.size === 0) return noSubscribers;
    const names = exact > unnamedMax ? [] : [...channels.keys(), ...shardChannels.keys()];
    for (let n = 2; n < Math.min(args.count, argumentsMax); n++)
      if (args.length(n) <= channelBytesMax) names.push(args.text(n));
    const found = new Map<string, Subscribers>();
    for (const [n, name] of names.entries()) {
      const matching = (n + 1) * patterns.size > comparisonsMax ? 0 : this.matching(name);
      const direct = channels.get(name) ?? 0;
      const shard = shardChannels.get(name) ?? 0;
      if (direct + matching + shard > 0) found.set(name, { direct, matching, shard });
      if (found.size === channelsMax) break;
    }
    return found;
  }

  private matching(name: string): number {
    let sum = 0;
    for (const [pattern, count] of this.sums.patterns)
      if (globMatches(Buffer.from(pattern, "latin1"), Buffer.from(name, "latin1"))) sum += count;
    return sum;
  }
}
