/**
 * The services that a node offers to the other nodes of its cluster. Permanent: a number never
 * changes its meaning.
 * @module
 */
import type { PeerStream, StreamEvents } from "./stream.ts";

export const serviceNumbers = {
  propose: 1,
  status: 2,
  durable: 3,
  snapshot: 4,
  /** The connection of a client to the leader. */
  relay: 5,
  /** A message for the subscribers of a channel. */
  publish: 6,
  /** Index of the last applied entry. */
  applied: 7,
  /** Asks the leader to hand over to the incarnation in the request. */
  resign: 8,
  /** Stops the node. */
  leave: 9,
  /** A step of a slot migration between groups. */
  slots: 12,
  /** The position of the node, and which other positions it contains. */
  position: 13,
  /** Tells a waiting node to continue the closed log. */
  adopt: 14,
  /** A change of ACL users, for the leader. */
  users: 15,
  /** The digest of the data after an entry. */
  digest: 16,
  /** The numbers of subscribers, for the leader. */
  subscriptions: 17,
  /** An operation on keys. */
  keys: 20,
  /** A call of the admin service, from a node of another group. */
  admin: 21,
  /** An SQS request, or an operation on queues, for the leader of group 0. */
  queues: 22,
} as const;

/** @returns the receiver of the stream's events. `request` is valid during the call. */
export type Service = (request: Buffer, stream: PeerStream) => StreamEvents;
