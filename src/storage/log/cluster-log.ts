/**
 * A replicated log that several nodes share. One node leads at a time: it alone appends. Any other
 * node may take over when the leader is silent, and no acknowledged entry is ever lost.
 * @module
 */
import type { LogIndex } from "../../base/brand.ts";
import type { StrongroomError } from "../../base/errors.ts";
import type { LogRecovery } from "./cluster-recovery.ts";
import type { ReplicatedLog } from "./log.ts";

/** A running process of a node, as all nodes see it. It has proved that it has the peer key. */
export interface Member {
  /** Random id of this run of the process: 32 hexadecimal digits. */
  readonly incarnation: string;
  readonly nodeId: string;
  /** `HOST:PORT` for other nodes. */
  readonly peerAddress: string;
  /** `HOST:PORT` for clients. */
  readonly clientAddress: string;
  /** Port for clients with TLS, on the host of `clientAddress`. Absent: the node has none. */
  readonly tlsPort?: number | undefined;
  /** The member's store is durable up to this entry. */
  readonly synced: LogIndex;
  /** False once the member was silent for too long. Other nodes may replace it. */
  readonly alive: boolean;
  /** True if the member does not follow the log: its data may belong to another history. */
  readonly waits?: boolean;
  /** True while the member computes and answers nobody. It is alive. */
  readonly isBusy?: true;
}

/** The space in the shared storage. All groups use the same. */
export interface LogSpace {
  /** Used part of the quota, from 0 to 1. */
  readonly usedShare: number;
  /** True while the storage refuses all writes, also renewals. */
  readonly isFull: boolean;
  /** Bytes that the leader may still append for clients. At 0 or below, their writes must wait. */
  readonly roomBytes: number;
  /** A larger request could fill the storage. */
  readonly requestBytesMax: number;
  /** The reason why there is no room. */
  shortage(): StrongroomError;
}

/** A configured endpoint of the shared storage. Its sizes are 0 if it does not tell them. */
export interface StorageMember {
  readonly endpoint: string;
  /** Name of the member there; empty if it does not tell it. */
  readonly name: string;
  /** The error of a read that needs a majority of the members; empty if it has succeeded. */
  readonly failure: string;
  readonly usedBytes: number;
  readonly fileBytes: number;
  readonly quotaBytes: number;
}

export interface StorageReport {
  /** Number of stores that must hold an entry before this node deletes it there. */
  readonly copies: number;
  readonly endpoints: readonly StorageMember[];
  /** Names of all members; empty if none tells them. */
  readonly members: readonly string[];
  readonly alarms: readonly { readonly member: string; readonly kind: "NOSPACE" | "CORRUPT" }[];
}

export interface ClusterLog extends ReplicatedLog {
  readonly self: Member;
  /** All members of the group, including this one. */
  readonly members: readonly Member[];
  /** The node that leads; null if there is none or it is not known. */
  readonly leader: Member | null;
  /** True from the end of `follow` until this node is deposed. Only then may it append. */
  readonly leads: boolean;
  /**
   * Resolves when this node does not lead (any more). The outcome of its unfinished appends is
   * open: call `follow` again, which delivers them if they are in the log.
   */
  deposed(): Promise<void>;
  /**
   * Call it after `deposed`. Resolves with an index once another term has begun. An unfinished
   * append of this node that `follow` has not delivered up to this index is not in the log, and
   * never will be. Until then its outcome is open.
   * @throws LOG_CLOSED.
   */
  settled(): Promise<LogIndex>;
  /**
   * As `truncate`, but also deletes recent entries, which the log otherwise keeps for nodes that
   * are away for a short time. For entries that contain wrapped copies of removed keys.
   */
  purge(before: LogIndex): Promise<void>;
  /**
   * Hands the leadership over: finishes the appends in progress, then lets another node lead. Does
   * not wait longer than a few seconds for a shared log that cannot be reached.
   * @param successor - Incarnation of the node that should lead. The others wait a moment for it.
   * @param usedMs - The latest time that this node has used. `clockCeilingMs` falls to it, so the
   *   next leader need not begin ahead of the wall clock. Default: the present ceiling.
   */
  resign(successor?: string, usedMs?: number): Promise<void>;
  /**
   * Lowers this node's priority in elections while `isUnfit` returns true. It then leads only if no
   * other node takes over in time, or if the last leader has named it as its successor.
   */
  deferElections(isUnfit: () => boolean): void;
  readonly space: LogSpace;
  /** The longest time for which a renewal of any member is valid, in milliseconds. */
  readonly failureTimeoutMs: number;
  /** True while this node's last renewal is valid. No other node can replace it meanwhile. */
  readonly isRenewed: boolean;
  /** Calls `run` after each change of the leader or the members. */
  onChange(run: () => void): void;
  /**
   * Lower limit for the timestamps of new entries, in milliseconds since 1970. It is above every
   * clock that an earlier leader used, so that expired keys do not return.
   */
  readonly clockFloorMs: number;
  /**
   * Upper limit for the timestamps of new entries and for the time of reads while this node leads.
   * The next leader's lower limit is not below it. It rises as long as the shared log is reachable,
   * with the wall clock, or at 15/16 of the real speed while that is behind `clockFloorMs` or was
   * set back.
   */
  readonly clockCeilingMs: number;
  /**
   * True while the log is known to have lost entries, or is closed (`LogRecovery`). Nobody leads
   * then, and `follow` throws LOG_LOST after the last entry.
   */
  readonly isLost: boolean;
  /** Resolves when `first`, `last`, `isLost` and the members are at least as new as the call. */
  refresh(): Promise<void>;
  /** Tells the other nodes that this one waits, until it closes the log or passes false. */
  wait(waits: boolean): void;
  /**
   * Deletes an entry that no node can apply, and all later ones.
   * @param index - An entry that `follow` has delivered.
   * @returns false if a node leads, or the log has another entry there.
   * @throws LOG_UNREACHABLE: the outcome is open.
   */
  discard(index: LogIndex): Promise<boolean>;
}

/** The members that are alive and do not wait, except this one. */
export function liveOthers({ members, self }: Pick<ClusterLog, "members" | "self">): Member[] {
  return members.filter(
    ({ alive, waits, incarnation }) => alive && waits !== true && incarnation !== self.incarnation,
  );
}

/** The leader, if it is alive and another node; else an empty list. */
export function otherLeader(log: Pick<ClusterLog, "members" | "self" | "leader">): Member[] {
  return liveOthers(log).filter(({ incarnation }) => incarnation === log.leader?.incarnation);
}

/** A node that may have data of the cluster on its disk, whether it runs or not. */
export interface KnownNode {
  readonly nodeId: string;
  /** `HOST:PORT` at which clients reached it last. */
  readonly clientAddress: string;
}

/** This process, for `ClusterRoot.openLog`. The other nodes see it as a `Member`. */
export interface LocalMember {
  readonly nodeId: string;
  readonly peerAddress: string;
  readonly clientAddress: string;
  readonly tlsPort?: number | undefined;
}

export interface LivenessMac {
  /** The peer key. */
  readonly keyId: number;
  readonly tag: Buffer;
}

/** Authenticates the records with which the members of a group show that they run. */
export interface LivenessKeys {
  sign(text: Buffer): LivenessMac;
  /** False also for a MAC under a key that was replaced, or that this node does not know yet. */
  isValid(text: Buffer, mac: LivenessMac): boolean;
  /** Tells the operator about a suspicious record. May be called often. */
  report(problem: StrongroomError): void;
}

/** Where a group is in the shared storage. Its keyring document is valid only there. */
export interface DocumentPlace {
  /** Name of the cluster, such as `/strongroom`. */
  readonly root: string;
  readonly group: number;
}

/** The shared storage of a cluster: the document with the wrapped keys, and a log per group. */
export interface ClusterRoot {
  readonly place: DocumentPlace;
  /** The keyring document; null in a new cluster. The caller verifies it. */
  keyring(): Promise<Buffer | null>;
  /**
   * Creates the keyring document, unless there is one.
   * @returns the document that the cluster has now. Of several nodes that create one at the same
   *   time, all get the same.
   */
  createKeyring(document: Uint8Array): Promise<Buffer>;
  /** Replaces the document `seen`. @returns false if the cluster has another document. */
  replaceKeyring(seen: Uint8Array, document: Uint8Array): Promise<boolean>;
  readonly recovery: LogRecovery;
  /** All nodes that called `enroll` and were not forgotten. */
  nodes(): Promise<readonly KnownNode[]>;
  /** A node calls it before it gets data of the cluster. */
  enroll(node: KnownNode): Promise<void>;
  /** For a node whose data is gone. If it comes back, it enrolls again. */
  forget(nodeId: string): Promise<void>;
  /**
   * Joins a group. The node does not lead before it calls `follow`.
   * @param keys - Null for a node without keys. Nodes with keys do not take it for a member. It
   *   takes everybody for one, so it must give no address to a client.
   */
  openLog(self: LocalMember, keys: LivenessKeys | null): Promise<ClusterLog>;
  /** Asks the servers of the storage about their health. Takes a few seconds at most. */
  examine(): Promise<StorageReport>;
  /** Close the logs first. */
  close(): Promise<void>;
}
