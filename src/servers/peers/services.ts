/**
 * The kinds of streams that a node accepts from other nodes. A number never changes its meaning. A
 * request with a single reply needs no new service: see `replica/peers/peer-call.ts`.
 * @module
 */
import type { PeerStream, StreamEvents } from "./stream.ts";

export const serviceNumbers = {
  call: 1,
  snapshot: 4,
  /** The connection of a client to the leader. */
  relay: 5,
  /** Pub/Sub messages from another group. */
  publish: 6,
  /** Subscriber counts, for the other nodes of the group. */
  subscriptions: 17,
  /** The lines of MONITOR. */
  monitor: 18,
  /** The Pub/Sub messages of a term, from its leader to a node of the same group. */
  messages: 19,
} as const;

/** @returns the receiver of the stream's events. `request` is valid only during the call. */
export type Service = (request: Buffer, stream: PeerStream) => StreamEvents;
