/**
 * Positions in the history of a group. A position is the index of an entry and the log session that
 * wrote it. One process writes all entries of a session, in sequence, and each entry binds the log
 * before it. So two nodes that have applied the same index in the same session have applied the
 * same entries up to there. Hazard: after etcd has lost entries, the same index can stand for
 * different entries, so an index alone does not show which node has the newest data. See
 * docs/formats/control-records.md.
 * @module
 */

export interface Position {
  /** Index of the last applied entry; 0 if there is none. */
  readonly index: number;
  /** The log session of that entry, as 16 hexadecimal digits; zeros if there is none. */
  readonly session: string;
}

/**
 * A position in a single node's log. That log may contain entries without effect, which are not
 * authenticated, so anyone could extend an old copy to the same index in the same session.
 */
export interface KnownPosition extends Position {
  /** The digest of the log up to that entry, in hexadecimal. */
  readonly digest: string;
}

/** The first entry of a session. */
export interface SessionStart {
  readonly index: number;
  readonly session: bigint;
}

/**
 * Number of session starts per row. A row that never changes keeps its segment alive, so the table
 * must not use one row per session.
 */
export const startsPerRow = 256;
/** Number of full rows that are kept: 65,536 sessions. */
export const fullRowsMax = 256;

export function positionAt(index: number, session: bigint): Position {
  return { index, session: session.toString(16).padStart(16, "0") };
}

/** Formats a position for operators: `entry 81624 of session 3fa9…`. */
export function describePosition({ index, session }: Position): string {
  return index === 0 ? "no entry" : `entry ${index} of session ${session}`;
}

/** The entries at which the log's session has changed. The table is replicated. */
export class SessionStarts {
  /** Rows by the index of their first start, oldest first. */
  readonly rows = new Map<number, SessionStart[]>();
  /** Rows that were changed or deleted since the records were last collected. */
  readonly touched = new Set<number>();
  private newestRow: SessionStart[] = [];
  private newest = 0n;

  /** Must be called for each applied entry. */
  note(index: number, session: bigint): void {
    if (session === this.newest) return;
    const row = this.newestRow.length === startsPerRow ? [] : this.newestRow;
    row.push({ index, session });
    this.restore(row);
    this.touched.add(row[0].index);
    if (this.rows.size <= fullRowsMax + 1) return;
    const [oldest] = this.rows.keys();
    this.rows.delete(oldest);
    this.touched.add(oldest);
  }

  /** Adds a row read from the store. Rows must be added in index order. */
  restore(row: SessionStart[]): void {
    this.rows.set(row[0].index, row);
    this.newestRow = row;
    this.newest = row[row.length - 1].session;
  }

  /** The position of a node that has applied the entries up to `appliedIndex`. */
  position(appliedIndex: number): Position {
    return positionAt(appliedIndex, this.newest);
  }

  /**
   * True if a node that has applied the entries up to `appliedIndex` has passed this position.
   * False for a position that is older than the table.
   */
  contains(appliedIndex: number, { index, session }: Position): boolean {
    if (index === 0) return true;
    if (index > appliedIndex) return false;
    return this.positionOf(index)?.session === session;
  }

  /** The position of an entry that has been applied, or null if it is older than the table. */
  positionOf(index: number): Position | null {
    const row = [...this.rows.values()].findLast(([first]) => first.index <= index);
    const start = row?.findLast((one) => one.index <= index);
    return start === undefined ? null : positionAt(index, start.session);
  }
}
