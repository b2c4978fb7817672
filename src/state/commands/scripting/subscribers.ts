// The subscribers in the last argument of a script's entry. See docs/formats/log-entry.md.
//
//   count u8 | count × (channel subscribers u32 | pattern subscribers u32 | shard subscribers u32 |
//                       length u8 | name)
/**
 * The subscriber counts that a script sees. Only the leader knows them, so it writes them into the
 * entry. A channel that is not listed has none.
 * @module
 */
import type { ByteReader, ByteWriter } from "../../../base/bytes.ts";
import type { Args } from "../args.ts";

export interface Subscribers {
  readonly direct: number;
  /** Subscriptions to patterns that match the channel. */
  readonly matching: number;
  readonly shard: number;
}

/** Keyed by channel name, one character per byte. */
export type SubscribersByChannel = ReadonlyMap<string, Subscribers>;

export type SubscriberLookup = Pick<SubscribersByChannel, "get">;

/** The current subscribers of the group. */
export interface LiveSubscribers extends SubscriberLookup {
  /** True if `forScript` returns all of them. */
  readonly areFew: boolean;
  /**
   * Selects the counts for the log entry of a script with these arguments.
   * @param asked - The counts that its dry run has used, if it may count subscribers.
   */
  forScript(args: Args, asked?: SubscribersByChannel): SubscribersByChannel;
}

export const noSubscribers: SubscribersByChannel = new Map();

/** Limits on the length of the list and of each name in it. */
export const channelsMax = 255;
export const channelBytesMax = 255;

export function writeSubscribers(writer: ByteWriter, all: SubscribersByChannel): void {
  writer.u8(all.size);
  for (const [name, { direct, matching, shard }] of all)
    writer.u32(direct).u32(matching).u32(shard).u8(name.length).bytes(Buffer.from(name, "latin1"));
}

/** @throws StrongroomError FORMAT_TRUNCATED. */
export function readSubscribers(reader: ByteReader): SubscribersByChannel {
  const all = new Map<string, Subscribers>();
  for (let left = reader.u8(); left > 0; left--) {
    const counts = { direct: reader.u32(), matching: reader.u32(), shard: reader.u32() };
    all.set(Buffer.from(reader.bytes(reader.u8())).toString("latin1"), counts);
  }
  return all;
}
