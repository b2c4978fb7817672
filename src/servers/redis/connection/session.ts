/**
 * The initial state of a connection. RESET restores it.
 * @module
 */

import { detachBuffer } from "../../../base/bytes.ts";
import type { UserDirectory } from "../../../stored-settings/users.ts";
import type { Session, Transaction } from "../session.ts";

export function newSession(users: UserDirectory): Session {
  return {
    db: 0,
    name: "",
    libName: "",
    libVersion: "",
    capabilities: "",
    spansSlots: false,
    user: users.default,
    authenticated: users.isOpen,
    provisional: null,
    passwordDigest: null,
    usesCertificate: false,
    transaction: null,
    watches: [],
    watchedExec: null,
    localReads: false,
    countingLeader: null,
    subscriptionReport: "done",
    noEvict: false,
    noTouch: false,
    monitor: false,
    handshake: null,
    replica: null,
    tracking: null,
    replies: "on",
    channels: new Set(),
    patterns: new Set(),
    shardChannels: new Set(),
    subscribedBytes: 0,
  };
}

/** True until the client authenticates, if the default user requires a password. */
export function needsPassword(users: UserDirectory, session: Session): boolean {
  return !session.authenticated && !users.isOpen;
}

/** True if the state of the session affects how its next command runs. */
export function needsChecks(session: Session): boolean {
  const mode = session.tracking?.mode ?? "all";
  return (
    // CLIENT CACHING is valid for one command.
    (mode !== "all" && mode !== "broadcast") ||
    session.provisional !== null ||
    session.transaction !== null ||
    session.replies !== "on" ||
    subscriptions(session) > 0
  );
}

export function unwatchAll(session: Session): void {
  for (const token of session.watches) token.release();
  session.watches = [];
}

export function releaseExecWatches(session: Session): void {
  for (const token of session.watchedExec?.watches ?? []) token.release();
  session.watchedExec = null;
}

/** Frees the queued commands and the watches of a closed connection. */
export function dropTransaction(session: Session): void {
  for (const { args } of session.transaction?.commands ?? []) detachBuffer(args.buffer);
  session.transaction = null;
  unwatchAll(session);
}

/**
 * Called after a rejected command. Aborts an open transaction, or discards it if the command was
 * EXEC.
 */
export function failTransaction(session: Session, isExec: boolean): void {
  if (isExec) {
    session.transaction = null;
    unwatchAll(session);
  } else if (session.transaction !== null) session.transaction.aborted = true;
}

export function newTransaction(db: number): Transaction {
  return {
    commands: [],
    db,
    bytes: 0,
    memoryBytes: 0,
    aborted: false,
    writes: false,
    publishes: false,
    local: false,
  };
}

/** True for a client that receives output without sending commands. */
export function listens(session: Session): boolean {
  return session.monitor || session.replica !== null || subscriptions(session) > 0;
}

/** Number of channels, patterns and shard channels to which a connection is subscribed. */
export function subscriptions(session: Session): number {
  return session.channels.size + session.patterns.size + session.shardChannels.size;
}
