/**
 * What a search of the audit log looks for, and what it finds. Every finding is a fact with a
 * period, and equal facts merge. Reading a line twice is therefore harmless, which happens when
 * files are rotated during a search, or shared by several nodes. The console uses this module too.
 * @module
 */

/** The longest time for which an access exists only in memory, if the volume works. */
export const accessWindowMs = 5000;

/** What one key pattern of a rule records. */
export interface RuleScope {
  readonly tag: string;
  /** The pattern of users. */
  readonly users: string;
  readonly reads: boolean;
  readonly writes: boolean;
  /** False for a pattern that a rule may have had earlier. */
  readonly isPresent: boolean;
}

/** Stands for a key in the logs of one or more groups. */
export interface KeyQuery {
  /** The lines of other databases are skipped. */
  readonly clusterIds: readonly string[];
  readonly keyTags: readonly string[];
  /** Patterns that select the key. */
  readonly scopes: readonly RuleScope[];
  /** The keys whose signatures are trusted. */
  readonly publicKeys: readonly string[];
}

/**
 * - `access`: commands that named the key. `possible`: commands that may have reached it.
 * - `run`: consecutive lines of a run, with their numbers as `text`, such as `7-19`.
 * - `start`: a run's first signed line. `text` has its predecessor, and the number of a line that
 *   the predecessor has certainly written. `end`: a run's last line, after a clean stop.
 * - `rules`: patterns that were in effect. `text` says what they recorded for the key.
 * - `member`: the node belonged to the cluster.
 * - `gap`: the node dropped events. `unwritten`: it has events that it cannot write at present.
 * - `unverified`: no trusted signature covers the lines. `unsigned`: the database has no keys.
 * - `unreadable`: the file in `text` was skipped.
 */
export type FindingKind =
  | "access"
  | "possible"
  | "run"
  | "start"
  | "end"
  | "rules"
  | "member"
  | "gap"
  | "unwritten"
  | "unsigned"
  | "unverified"
  | "unreadable";

/** The `text` of `rules` if all reads and changes of the key were recorded. */
export const fullScope = "all";

export interface Period {
  /** Milliseconds since 1970. */
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Access {
  /** Empty for an operator, the node, or the application that embeds it. */
  readonly user: string;
  readonly from: string;
  /** `read`, `write`, `declared` (by a script) or `any`. */
  readonly access: string;
  readonly command: string;
  /** Empty if it is unknown. */
  readonly db: string;
  /** `ok` or `denied`. */
  readonly result: string;
  readonly isVerified: boolean;
}

export interface Finding extends Period {
  /** A `FindingKind`, or that of a later version. */
  readonly kind: string;
  readonly nodeId: string;
  readonly run: string;
  readonly text: string;
  readonly access?: Access | undefined;
}

export class Findings {
  private readonly byFact = new Map<string, Finding>();

  get all(): Finding[] {
    return [...this.byFact.values()];
  }

  get count(): number {
    return this.byFact.size;
  }

  add(finding: Finding): void {
    const { kind, nodeId, run, text, access, fromMs, toMs } = finding;
    // The rules may return to an earlier state, which must not span the time in between.
    const isPeriodFact = kind === "rules" || kind === "gap";
    const who = access && [access.user, access.from, access.access, access.command, access.db];
    const outcome = access && [access.result, access.isVerified];
    const fact = JSON.stringify([kind, nodeId, run, text, who, outcome, isPeriodFact && fromMs]);
    const known = this.byFact.get(fact) ?? finding;
    const period = { fromMs: Math.min(fromMs, known.fromMs), toMs: Math.max(toMs, known.toMs) };
    this.byFact.set(fact, { ...known, ...period });
  }
}

/** One step of a search. */
export interface SearchPage {
  readonly findings: readonly Finding[];
  /** Continues the search. Empty after the last page. */
  readonly cursor: string;
}
