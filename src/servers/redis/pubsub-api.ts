/**
 * The subscribers of this node and of its group, as commands see them.
 * @module
 */

import type { LiveSubscribers } from "../../state/commands/scripting/subscribers.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { MessageKind } from "./cluster-api.ts";

/** What PUBSUB reports. */
export type Subscriptions = Pick<PubSub, "names" | "count" | "patternCount">;

/** The subscribers on all nodes of the group. */
export interface GroupSubscribers extends Subscriptions, LiveSubscribers {
  /** The memory that the names of the whole group take on this node. */
  readonly bytes: number;
  receivers(channel: string): number;
}

/** Only the node itself can publish on this channel. */
export const switchChannel = "+switch-master";

/** The subscribers on this node. */
export interface PubSub {
  /**
   * Delivers the message. @returns the number of its subscribers.
   * @param isMeant - Selects subscribers. Without it, a message on `+switch-master` is dropped.
   */
  publish(
    channel: string,
    message: Buffer,
    isMeant?: (client: ClientConnection) => boolean,
  ): number;
  /** Like `publish`, for either kind of channel. */
  deliver(
    kind: MessageKind,
    channel: string,
    message: Buffer,
    isMeant?: (client: ClientConnection) => boolean,
  ): number;
  /** True if there are no subscribers. */
  readonly isEmpty: boolean;
  /**
   * True if messages have kept the node busy in this tick. A publisher that can wait must then do
   * so, because subscribers are disconnected if the work continues for too long.
   */
  readonly isTurnLong: boolean;
  /** The number of messages that `publish` would send. */
  receivers(channel: string): number;
  /** The subscriptions of any kind that may match. It compares no pattern, and charges nobody. */
  candidateCount(channel: string): number;
  /** False if too many of the names are long ones. */
  hasRoomFor(kind: SubscriptionKind, names: readonly string[]): boolean;
  subscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void;
  unsubscribe(client: ClientConnection, kind: SubscriptionKind, name: string): void;
  dropAll(client: ClientConnection): void;
  names(kind: SubscriptionKind): string[];
  count(kind: SubscriptionKind, name: string): number;
  readonly patternCount: number;
  readonly group: GroupSubscribers;
}

export type SubscriptionKind = "channels" | "patterns" | "shardChannels";
