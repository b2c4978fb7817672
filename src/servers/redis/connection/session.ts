/**
 * The initial state of a connection. RESET restores it.
 * @module
 */

import type { UserDirectory } from "../../../state/acl/directory.ts";
import type { Session, Transaction } from "../context.ts";

export function newSession(users: UserDirectory): Session {
  return {
    db: 0,
    name: "",
    libName: "",
    libVersion: "",
    user: users.default,
    authenticated: users.isOpen,
    transaction: null,
    watches: [],
    localReads: false,
    noEvict: false,
    noTouch: false,
    monitor: false,
    tracking: null,
    replies: "on",
    channels: new Set(),
    patterns: new Set(),
    shardChannels: new Set(),
  };
}

/** True until AUTH, if the default user needs a password. */
export function needsPassword(users: UserDirectory, session: Session): boolean {
  return !session.authenticated && !users.isOpen;
}

export function newTransaction(db: number): Transaction {
  return {
    commands: [],
    db,
    bytes: 0,
    aborted: false,
    writes: false,
    replicates: false,
    local: false,
  };
}

/** Number of channels, patterns and shard channels to which a connection is subscribed. */
export function subscriptions(session: Session): number {
  return session.channels.size + session.patterns.size + session.shardChannels.size;
}
