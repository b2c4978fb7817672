/**
 * The replicated state of erasures: rows of JSON, which the leader changes with writes in the log.
 * A change has no effect if a row has changed since it was read, so a step is done once, even
 * across leader changes. Times are milliseconds since 1970. See docs/formats/erasure.md.
 * @module
 */
import { erasureRows } from "../../state/commands/server/erasure.ts";
import type { RowChange, StoredRows } from "../../state/keyspace/stored-rows.ts";
import type { CycleStep, ErasureSummary } from "../api/erasure-api.ts";
import { writeRows } from "../propose/own-write.ts";
import type { Proposer } from "../propose/proposer.ts";

/** Identical in all groups. */
export interface ErasureOrder {
  readonly id: string;
  readonly requestedMs: number;
  readonly prefixes: number;
  readonly urgent: boolean;
  readonly now: boolean;
  /** The groups of the cluster. */
  readonly groups: readonly number[];
}

export interface ErasureRow extends ErasureOrder {
  readonly state: "deleting" | "confirming" | "deleted";
  readonly keys: number;
  /** The slots that this group has searched, in the format of `formatSlots`. */
  readonly slots: string;
  /** The log index by which the keys were deleted, or 0 while the state is `deleting`. */
  readonly index: number;
  /**
   * Number of the first cycle that begins after the deletion, or 0 until the state is `deleted`.
   */
  readonly cycle: number;
}

/** Allows an erasure's prefixes to be matched without storing them. */
export interface Marks {
  /** The key of the MACs, in base64. */
  readonly key: string;
  /** The length of each prefix, and its MAC in base64. */
  readonly macs: readonly (readonly [number, string])[];
}

/** The progress of one search through all key names. */
export interface SearchRow {
  /** The number of keys found, by the id of each erasure that the search covers. */
  readonly found: Readonly<Record<string, number>>;
  /** Ids of the keyspaces that remain to be searched. `cursor` belongs to the first one. */
  readonly keyspaces: readonly number[];
  readonly cursor: string;
}

/** The findings of one node after a cycle. */
export interface NodeCounts {
  readonly nodeId: string;
  readonly appliedIndex: number;
  readonly filesExamined: number;
  /** Counts by kind of location. They are all 0. */
  readonly found: Readonly<Record<string, number>>;
}

export interface CycleRow {
  readonly number: number;
  readonly step: CycleStep;
  /** The cycle erases whatever was deleted before this time, and up to this log index. */
  readonly beganMs: number;
  readonly index: number;
  /** The index of the previous cycle. */
  readonly sinceIndex: number;
  /** The tombstones of those deletions have at most this commit timestamp. */
  readonly commitTs: string;
  /** The keys that may encrypt deleted data, and the KEKs that wrap them. */
  readonly keys: readonly number[];
  readonly keks: readonly string[];
  /**
   * The name of each node that has held data, by its full id. If the name is unknown, the id is
   * used.
   */
  readonly holders: Readonly<Record<string, string>>;
  readonly nodes: readonly NodeCounts[];
  /** The time of the first base backup without the deleted data, or 0 if there is no backup. */
  readonly baseMs: number;
}

/** How far the cluster's own etcd has been cleaned. */
export interface EtcdRow {
  /** No file of etcd has data that this cycle or an earlier one has erased. */
  readonly cleanedCycle: number;
  /** The cycle that is being cleaned up after, and the log index of its last key change. */
  readonly cycle: number;
  readonly index: number;
  /** True once the database files are clean, so that only etcd's own log is left. */
  readonly isDefragmented: boolean;
}

/** The content of each kind of row. A row's name is its kind, a colon, and an optional id. */
interface Rows {
  erasure: ErasureRow;
  marks: Marks;
  search: SearchRow;
  cycle: CycleRow;
  /** This row exists while the next cycle must start immediately. */
  due: true;
  /** A cycle that has finished but has no certificate yet. */
  ended: CycleRow;
  etcd: EtcdRow;
  /** The hosts that have received the data as Redis replicas, each with its first request. */
  copies: readonly { readonly host: string; readonly sinceMs: number }[];
  /** `text` is the signed statement. */
  certificate: { readonly number: number; readonly beganMs: number; readonly text: string };
}

type Kind = keyof Rows;

export class ErasureRows {
  private lastSummary: ErasureSummary | null = null;
  private lastBytesLeft = 0;
  private readonly stored: StoredRows;
  private readonly proposer: Proposer;
  private readonly kinds = new Map<string, Map<string, unknown>>();
  private isRead = false;

  constructor(stored: StoredRows, proposer: Proposer) {
    this.stored = stored;
    this.proposer = proposer;
    stored.changed = (name) => {
      if (this.isRead) this.parse(name);
    };
  }

  /** Used for this node's status. Null until the rows have been read. */
  get summary(): ErasureSummary | null {
    return this.lastSummary;
  }

  noteSummary(summary: ErasureSummary): void {
    this.lastSummary = summary;
  }

  /** On the leader, the bytes that the slowest node still has to copy. */
  get bytesLeft(): number {
    return this.lastBytesLeft;
  }

  noteBytesLeft(bytes: number): void {
    this.lastBytesLeft = bytes;
  }

  private rowsOf(kind: string): Map<string, unknown> {
    return this.kinds.getOrInsertComputed(kind, () => new Map<string, unknown>());
  }

  private parse(name: string): void {
    const [kind, id] = name.split(":");
    const text = this.stored.all.get(name);
    if (text === undefined) this.rowsOf(kind).delete(id);
    else this.rowsOf(kind).set(id, JSON.parse(text));
  }

  /** Keyed by id, in no particular order. @throws STORE_RECORD_DAMAGED on the first call. */
  all<Of extends Kind>(kind: Of): ReadonlyMap<string, Rows[Of]> {
    if (!this.isRead) for (const name of this.stored.all.keys()) this.parse(name);
    this.isRead = true;
    return this.rowsOf(kind) as Map<string, Rows[Of]>;
  }

  list<Of extends Kind>(kind: Of): Rows[Of][] {
    return [...this.all(kind).values()];
  }

  get<Of extends Kind>(kind: Of, id: string | number = ""): Rows[Of] | null {
    return this.all(kind).get(String(id)) ?? null;
  }

  /** True while some keys of an erasure may remain. */
  get isDeleting(): boolean {
    return this.list("erasure").some(({ state }) => state === "deleting");
  }

  /**
   * Prepares a change to a row.
   * @param from - The content that the row must still have. Here and in `to`, null means no row.
   */
  step<Of extends Kind>(
    kind: Of,
    id: string | number,
    from: Rows[Of] | null,
    to: Rows[Of] | null,
  ): RowChange {
    return { name: `${kind}:${id}`, from: textOf(from), to: textOf(to) };
  }

  /**
   * @returns false if nothing changed because a row did not have the expected content.
   * @throws CommandError if the node does not accept writes.
   */
  change(...changes: RowChange[]): Promise<boolean> {
    return writeRows(this.proposer, erasureRows, changes);
  }
}

/** Rows have one byte per character, so other characters are escaped. */
function textOf(content: unknown): string {
  const escaped = (one: string): string => `\\u${one.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return content === null ? "" : JSON.stringify(content).replace(/[^ -~]/g, escaped);
}
