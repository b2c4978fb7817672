/**
 * Records which rules are in effect on a node, and which other nodes have a log, so that a search
 * can tell "nobody touched the key" from "nobody was recording".
 *
 * Invariant: a pattern that a line lists has been in effect from that line's `since` until the next
 * such line of the run. A removal is therefore written at once, however briefly it lasts. So that
 * changing a rule over and over cannot flood the log, an addition waits for the next tick, and a
 * second removal before it is written as the removal of all patterns.
 * @module
 */

import type { AuditEvent } from "../event.ts";
import { loggedName } from "../names.ts";
import type { RuleScope } from "./findings.ts";

/** What an open node provides for the records of access. */
export interface AccessSource {
  /** The keyed hash that stands for a key's name. Null while the keys are closed. */
  tagOf(buffer: Buffer, start: number, end: number): string | null;
  /** Null while the keys are closed. */
  patterns(): readonly RuleScope[] | null;
  /** The present patterns that select a key, and those that earlier rules may have had. */
  scopesOf(key: Buffer): readonly RuleScope[];
  /** The ids of the nodes of all groups, whether they are running or not. */
  nodeIds(): readonly string[];
  /** Calls `changed` whenever a rule changes, before the next command runs. */
  watch(changed: () => void): void;
  readonly hasRule: boolean;
  /** Raises the alarm that the log has deleted recent lines to stay within its bound. */
  deletedYoungLines(): void;
}

/** Rotation deletes old lines, so those about something that lasts are repeated this often. */
export const repeatMs = 3_600_000;
/** A line must fit on a page of the console. A search does not rely on further patterns. */
const listedMax = { patterns: 600, nodes: 400, rules: 20 };

/** The warning for the operator after `Outlet.narrowed`. */
export const narrowedText =
  "key patterns were removed from the audit rules, so access to those keys is no longer " +
  "recorded; `strongroom audit rules` lists the remaining ones";

interface Outlet {
  /** @returns false if there is no room for the line. */
  write(event: AuditEvent, timeMs: number, more: object): boolean;
  /** Called with the number of patterns that have been removed. */
  narrowed(count: number): void;
}

function rulesOf(patterns: readonly RuleScope[]): string[] {
  return [...Map.groupBy(patterns, ({ users }) => users)]
    .slice(0, listedMax.rules)
    .map(([users, own]) => `audit:${loggedName(users.slice(0, 100))} <${own.length} patterns>`);
}

export class RuleLines {
  private readonly source: AccessSource;
  private readonly outlet: Outlet;
  /** What the last line has listed. */
  private tags: ReadonlySet<string> = new Set();
  private nodes = "";
  private sinceMs: number;
  private changedMs: number | null = null;
  private hasRemoval = false;
  private writtenMs = Number.NEGATIVE_INFINITY;

  /** Writes the first line, if there is a rule. No client has been served since `beganMs`. */
  constructor(source: AccessSource, outlet: Outlet, beganMs: number, nowMs: number) {
    this.source = source;
    this.outlet = outlet;
    this.sinceMs = beganMs;
    const patterns = source.patterns() ?? [];
    if (patterns.length > 0) this.write(patterns, beganMs, nowMs);
  }

  /** Call after every change of a rule. */
  noteChange(nowMs: number): void {
    this.changedMs = nowMs;
    const kept = (this.source.patterns() ?? []).filter(({ tag }) => this.tags.has(tag));
    const removed = this.tags.size - new Set(kept.map(({ tag }) => tag)).size;
    if (removed === 0) return;
    this.outlet.narrowed(removed);
    this.write(this.hasRemoval ? [] : kept, Math.max(nowMs, this.sinceMs + 1), nowMs);
    this.hasRemoval = true;
  }

  /** Call at intervals. @param isForced - Writes a line even if nothing has changed. */
  update(nowMs: number, isForced = false): void {
    const patterns = this.source.patterns()?.slice(0, listedMax.patterns);
    if (patterns === undefined) return;
    this.hasRemoval = false;
    const tags = new Set(patterns.map(({ tag }) => tag));
    const isSame = tags.symmetricDifference(this.tags).size === 0;
    // A removal must sort before the addition that has undone it, even within a millisecond.
    if (!isSame) this.write(patterns, Math.max(this.changedMs ?? nowMs, this.sinceMs + 1), nowMs);
    else if (tags.size > 0 && this.nodeIds().join() !== this.nodes)
      this.write(patterns, nowMs, nowMs);
    else if (isForced || (tags.size > 0 && Math.abs(nowMs - this.writtenMs) >= repeatMs))
      this.write(patterns, this.sinceMs, nowMs);
  }

  private nodeIds(): string[] {
    return this.source.nodeIds().toSorted().slice(0, listedMax.nodes);
  }

  private write(all: readonly RuleScope[], sinceMs: number, nowMs: number): void {
    const patterns = all.slice(0, listedMax.patterns);
    const nodes = this.nodeIds();
    const tags = new Set(patterns.map(({ tag }) => tag));
    const detail = { rules: rulesOf(patterns), nodes };
    const more = { ruleTags: [...tags], since: new Date(sinceMs).toISOString() };
    if (!this.outlet.write({ event: "node", what: "audit-rules", detail }, nowMs, more)) return;
    this.tags = tags;
    this.nodes = nodes.join();
    this.sinceMs = sinceMs;
    this.writtenMs = nowMs;
  }
}
