/**
 * The operations that give a group's shared log its first entry: in a new cluster, and after the
 * log has lost entries. They do not require membership in the group. Each can be retried safely,
 * and throws LOG_UNREACHABLE or LOG_ACCESS_DENIED. See docs/formats/etcd.md.
 * @module
 */

/** A snapshot of a group's keys in the shared storage. */
export interface LogCondition {
  /** The keyring document, not verified; null if there is none. */
  readonly document: Buffer | null;
  /** Changes whenever the document is written; 0 if there is none. */
  readonly documentRevision: number;
  readonly hasEntries: boolean;
  /**
   * The entry with which a recovery began the log in this storage, which has never held earlier
   * ones. 0 if the group was founded here, or if it is unknown. It is not authenticated.
   */
  readonly since: number;
  /** True if a process with the group's keys is running, or has not yet been declared dead. */
  readonly hasMembers: boolean;
  /** True if a node has reported a loss or the log is closed. No node can lead or append. */
  readonly isLost: boolean;
  /** Id of the closure, if an operator has closed the log: no node has led since then. */
  readonly closure: string | null;
}

/**
 * True if no node can lead until a recovery. A missing or old document then does not indicate an
 * attack, because etcd is new or was restored, and the node raises `recovery-needed`.
 */
export const awaitsRecovery = ({ hasEntries, isLost }: LogCondition): boolean =>
  isLost || !hasEntries;

/** The first entry that a recovery appends to the log. */
export interface Adoption {
  /** The closure during which the node was chosen. */
  readonly closure: string;
  readonly index: number;
  readonly entry: Uint8Array;
  /** The keyring document of the next generation. */
  readonly document: Uint8Array;
  /** True if the entries before `index` belong to the chosen node's history and are kept. */
  readonly keepsEarlier: boolean;
}

export interface LogRecovery {
  inspect(): Promise<LogCondition>;
  /**
   * Prevents all nodes from leading if the log ends before entry `index`. Does nothing if the
   * document has changed since `seen`, because a recovery may have completed in the meantime.
   */
  reportLoss(seen: LogCondition, index: number): Promise<void>;
  /**
   * Closes the log: there is no leader, and all members create new liveness records. No entry is
   * deleted.
   * @returns the id of the closure. A log that is already closed keeps its closure.
   */
  close(): Promise<string>;
  /**
   * Writes the entry and the document, deletes all later entries, and opens the log.
   * @returns false if the log is not under this closure, and does not have this entry.
   */
  adopt(adoption: Adoption): Promise<boolean>;
  /**
   * Announces that an empty node at this address wants to found the database. Does nothing unless
   * the group is blank, meaning that it has no document, entries, members or reported loss.
   * @returns the addresses of all such nodes, each with a number that changes whenever that node
   *   calls again; null if the group is not blank.
   */
  offer(peerAddress: string): Promise<ReadonlyMap<string, number> | null>;
  /** Writes the document and the first entry together. Does nothing unless the group is blank. */
  found(document: Uint8Array, entry: Uint8Array): Promise<void>;
}
