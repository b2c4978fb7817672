/**
 * The operations that give a group's shared log its first entry: in a new cluster, and after the
 * log has lost entries. They need no membership in the group. Each of them may be repeated, and
 * throws LOG_UNREACHABLE or LOG_ACCESS_DENIED. docs/formats/etcd.md.
 * @module
 */

/** The keys of a group in the shared storage, at one moment. */
export interface LogCondition {
  /** The keyring document, not verified; null if there is none. */
  readonly document: Buffer | null;
  /** Changes whenever the document is written; 0 if there is none. */
  readonly documentRevision: number;
  readonly hasEntries: boolean;
  /** True if a process with keys of the group runs, or has not been given up yet. */
  readonly hasMembers: boolean;
  /** True if a node has reported a loss, or the log is closed. Nobody can lead or append. */
  readonly isLost: boolean;
  /** Id of the closure, if an operator has closed the log: no node has led since then. */
  readonly closure: string | null;
}

/**
 * True if nobody can lead before a recovery. A missing or old document is then no sign of an
 * attack: etcd is new, or was restored, and the node raises `recovery-needed`.
 */
export const awaitsRecovery = ({ hasEntries, isLost }: LogCondition): boolean =>
  isLost || !hasEntries;

/** The entry with which a recovery continues the log. */
export interface Adoption {
  /** The closure during which the node was chosen. */
  readonly closure: string;
  readonly index: number;
  readonly entry: Uint8Array;
  /** The keyring document of the next generation. */
  readonly document: Uint8Array;
  /** True if the entries before `index` are those of the chosen node, and stay. */
  readonly keepsEarlier: boolean;
}

export interface LogRecovery {
  inspect(): Promise<LogCondition>;
  /**
   * Keeps every node from leading, if the log ends before entry `index`. Does nothing if the
   * document has changed since `seen`, because a recovery may have ended meanwhile.
   */
  reportLoss(seen: LogCondition, index: number): Promise<void>;
  /**
   * Closes the log: nobody leads, and all members begin new liveness records. No entry is deleted.
   * @returns the id of the closure. A log that is closed already keeps its closure.
   */
  close(): Promise<string>;
  /**
   * Writes the entry and the document, deletes all later entries, and opens the log.
   * @returns false if the log is not under this closure, and does not have this entry.
   */
  adopt(adoption: Adoption): Promise<boolean>;
  /**
   * Tells the other nodes that an empty node at this address wants to found the database. Does
   * nothing unless the group is blank: without a document, entries, members or a loss.
   * @returns the addresses of all such nodes, each with a number that changes at each of its calls;
   *   null if the group is not blank.
   */
  offer(peerAddress: string): Promise<ReadonlyMap<string, number> | null>;
  /** Writes the document and the first entry together. Does nothing unless the group is blank. */
  found(document: Uint8Array, entry: Uint8Array): Promise<void>;
}
