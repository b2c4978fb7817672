/**
 * Finds the channels whose subscribers a script will count, because its log entry must contain the
 * counts. A script can compute a channel's name or read it from a key, so only a dry run can tell.
 * @module
 */
import type { Args } from "../../state/commands/args.ts";
import {
  channelsMax,
  type LiveSubscribers,
  type SubscriberLookup,
  type Subscribers,
  type SubscribersByChannel,
} from "../../state/commands/scripting/subscribers.ts";

/** Limits what the counts add to the log entry of one transaction. */
const scriptsMax = 16;
const scannedBytesMax = 256 << 10;

/** A PUBLISH that begins a statement, so that the script discards its reply. */
const plainPublish =
  /(?:^|[;)]|\b(?:then|do|else|end))\s{0,200}[\w.]{1,20}\(\s{0,200}["']s?publish["']/gi;

/** False if the script evidently counts no subscribers, which saves its dry run. */
export function mayCountSubscribers(source: Buffer): boolean {
  if (source.length > scannedBytesMax) return true;
  const text = source.toString("latin1");
  const mention = /publish|numsub/i;
  return mention.test(text) && mention.test(text.replace(plainPublish, ""));
}

export class AskedChannels implements SubscriberLookup {
  /** Null if no front end has subscribers. */
  live: LiveSubscribers | null = null;
  /** For the scripts of the current request, by their arguments. */
  private readonly byScript = new Map<Args, SubscribersByChannel>();
  private current: Map<string, Subscribers> | null = null;

  /** False if every script is told about all subscribers anyway. */
  get isNeeded(): boolean {
    return this.live?.areFew === false && this.byScript.size < scriptsMax;
  }

  beginRequest(): void {
    if (this.byScript.size > 0) this.byScript.clear();
    this.current = null;
  }

  /** Records the channels of the next dry run. */
  beginScript(args: Args): void {
    this.current = new Map();
    this.byScript.set(args, this.current);
  }

  get(channel: string): Subscribers | undefined {
    const { current } = this;
    const counts = this.live?.get(channel);
    if (counts === undefined || counts.direct + counts.matching + counts.shard === 0) return;
    if (current !== null && current.size < channelsMax) current.set(channel, counts);
    return counts;
  }

  /** The counts for the log entry of a script of the current request. */
  forEntry(args: Args): SubscribersByChannel | undefined {
    return this.live?.forScript(args, this.byScript.get(args));
  }
}
