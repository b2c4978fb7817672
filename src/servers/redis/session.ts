/**
 * The state that a client builds up with its commands, such as its user, its transaction and its
 * subscriptions.
 * @module
 */

import type { QueuedCommand } from "../../replica/api/client-api.ts";
import type { RedisHandshake } from "../../replica/api/redis-replicas-api.ts";
import type { WatchToken } from "../../replica/api/watch-api.ts";
import type { User } from "../../state/acl/user.ts";
import type { TrackedReads } from "./cluster-api.ts";

/** A transaction between MULTI and EXEC. */
export interface Transaction {
  readonly commands: QueuedCommand[];
  /** Database of the next queued command. A queued SELECT changes it. */
  db: number;
  /** Size of the queued arguments, in bytes. */
  bytes: number;
  /** Memory used by the queued commands, in bytes. */
  memoryBytes: number;
  /** True if a command could not be queued, in which case EXEC replies with EXECABORT. */
  aborted: boolean;
  /** True once the audit log has its commands. A watched EXEC may be submitted again. */
  isAudited?: boolean;
  /** True if a queued command may change data. */
  writes: boolean;
  /** True if a queued command publishes a message. */
  publishes: boolean;
  /** True if a queued command changes the session at EXEC. */
  local: boolean;
  /** The time that the server commands have taken since EXEC. */
  localMs?: number;
}

/** The connection of a Redis replica. See `RedisReplicaConnection`. */
interface RedisReplicaSession {
  acknowledge(offset: number): void;
  checkRights(): void;
  drained(): void;
  gone(): void;
}

/** State that the client has set. RESET restores the initial state. */
export interface Session {
  db: number;
  name: string;
  libName: string;
  libVersion: string;
  /** The current user. Until AUTH this is the default user, even if it requires a password. */
  user: User;
  authenticated: boolean;
  /** Set until the login has been checked against current users. See `connection/login.ts`. */
  provisional: { decideAgain(): void } | null;
  transaction: Transaction | null;
  /** A relayed client has them on both nodes. See `connection/shared-watches.ts`. */
  watches: WatchToken[];
  /** An EXEC with watches that has not been answered yet, with all that it needs to run again. */
  watchedExec: {
    readonly transaction: Transaction;
    readonly watches: WatchToken[];
    readonly caching: Tracking["caching"];
  } | null;
  /** Set by READONLY, so that reads do not wait for a barrier. */
  localReads: boolean;
  /** The incarnation that led at the first PUBSUB after READONLY. */
  countingLeader: string | null;
  /** Whether the other nodes have confirmed the last change to the subscriptions. */
  subscriptionReport: "due" | "awaited" | "done";
  noEvict: boolean;
  noTouch: boolean;
  /** One letter for each capability announced with CLIENT CAPA. */
  capabilities: string;
  /**
   * Set by CLIENT CAPA cross-slot, which lets a transaction's commands use different slots of the
   * group.
   */
  spansSlots: boolean;
  monitor: boolean;
  /** What the client has stated with REPLCONF, or null if it has not used that command. */
  handshake: RedisHandshake | null;
  /** The digest of the password with which the client has logged in, or null. */
  passwordDigest: string | null;
  /** True if the client has logged in with its certificate instead. */
  usesCertificate: boolean;
  /** Set from SYNC or PSYNC on, unless the request is refused. */
  replica: RedisReplicaSession | null;
  /** Null if CLIENT TRACKING is off. */
  tracking: Tracking | null;
  /** Mode of CLIENT REPLY. */
  replies: "on" | "off" | "skip";
  /** Channel names are latin1 text, one character per byte. */
  readonly channels: Set<string>;
  readonly patterns: Set<string>;
  readonly shardChannels: Set<string>;
  /** The memory used by all these subscriptions. */
  subscribedBytes: number;
}

/** The mode of CLIENT TRACKING ON. */
export interface Tracking extends TrackedReads {
  /** The id of the connection that receives the messages, or 0 for the client itself. */
  readonly redirect: number;
  /** True if the `redirect` connection has closed. */
  isBroken: boolean;
  caching: boolean | null;
}
