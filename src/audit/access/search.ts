/**
 * Searches the files of an audit log for everything that bears on who has touched one key. It reads
 * from the newest line backwards, one bounded page at a time. Hazard: whoever can write the files
 * can put anything in a line, so its fields are converted and shortened before they are reported.
 * @module
 */

import type { Disk } from "../../base/ports.ts";
import { codeOf } from "../event.ts";
import { loggedName, nameInLine } from "../names.ts";
import { linesBefore } from "../pages.ts";
import { checkpointIn, type IsSigned } from "../run.ts";
import {
  type Access,
  type FindingKind,
  Findings,
  fullScope,
  type KeyQuery,
  type Period,
  type RuleScope,
  type SearchPage,
} from "./findings.ts";
import { BackwardProof, type ProofState } from "./proof.ts";
import { repeatMs } from "./rule-lines.ts";

export interface Search {
  readonly query: KeyQuery;
  /** Unsigned lines name no database, so those of other nodes are skipped. Empty for any node. */
  readonly nodeId: string;
  /** Milliseconds since 1970. Earlier findings may be returned too. */
  readonly sinceMs: number;
  /** From the previous page, or empty. */
  readonly cursor: string;
}

interface Cursor {
  /** The number of files that are done. A rotation can only make the search repeat lines. */
  readonly file: number;
  /** An offset in the next file, or null for its end. */
  readonly before: number | null;
  readonly proof?: ProofState;
}

// biome-ignore lint/suspicious/noExplicitAny: the fields of a line are not validated.
type Line = Readonly<Record<string, any>>;

const chunkBytes = 2 ** 20;
const chunksPerPage = 16;
const findingsPerPage = 2000;
const textLengthMax = 200;
/** A name has up to 200 bytes, each of which may be escaped. */
const nameLengthMax = 800;
/** Even an unsigned line is longer. */
const lineLengthMin = 64;

/** The events that are recorded without a rule, and that can expose or delete any key. */
const general =
  /^command (flush(all|db)|swapdb|monitor|p?sync|sync-end|debug|ft\.drop.*)$|^erasure del/;

/** These commands keep receiving data. A node repeats their lines while they last. */
const lasting = /^(monitor|p?sync|p?subscribe|client\|tracking)$/;

const textOf = (value: unknown): string =>
  typeof value === "string" || typeof value === "number" ? `${value}`.slice(0, textLengthMax) : "";
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

function parse(raw: string): Line | null {
  if (raw.length < lineLengthMin) return null;
  try {
    return JSON.parse(raw);
  } catch {
    // The next authentic line shows whether one is missing.
    return null;
  }
}

function accessOf({ event, user, from, what, code, detail }: Line, isVerified: boolean): Access {
  return {
    user: typeof user === "string" ? nameInLine(user.slice(0, nameLengthMax)) : "",
    from: textOf(from),
    access: textOf(detail?.access) || "any",
    command: event === "erasure" ? event : textOf(what),
    db: textOf(detail?.db),
    result: code === undefined ? "ok" : "denied",
    isVerified,
  };
}

/** What these patterns record, in words. Empty if there are none. */
function describe(scopes: readonly RuleScope[]): string {
  const parts = [...Map.groupBy(scopes, ({ users }) => users)].map(([users, own]) => {
    const reads = own.some((one) => one.reads);
    const writes = own.some((one) => one.writes);
    if (users === "*" && reads && writes) return fullScope;
    const what = reads && writes ? "access" : reads ? "reads" : "changes";
    return `${what} by ${users === "*" ? "all users" : `the users ${loggedName(users)}`}`;
  });
  return parts.includes(fullScope) ? fullScope : parts.sort().join(", ");
}

/** Lines of a run that follow each other. */
interface Range {
  readonly line: Line;
  first: number;
  readonly last: number;
  fromMs: number;
  toMs: number;
}

class LineSearch {
  readonly findings = new Findings();
  readonly proof: BackwardProof;
  private readonly search: Search;
  private readonly ranges = new Map<string, Range>();

  constructor(search: Search, isSigned: IsSigned, state: ProofState | undefined) {
    this.search = search;
    this.proof = new BackwardProof(search.query.publicKeys, isSigned, state);
  }

  private isOwn({ cluster, node }: Line): boolean {
    const { query, nodeId } = this.search;
    if (cluster !== undefined) return query.clusterIds.includes(cluster);
    return node !== undefined && (nodeId === "" || node === nodeId);
  }

  /** @returns the time of the line, or NaN if it cannot be trusted. */
  add(raw: string): number {
    const line = parse(raw);
    const toMs = Date.parse(textOf(line?.time));
    if (line === null || Number.isNaN(toMs) || !this.isOwn(line)) return Number.NaN;
    const { query, sinceMs } = this.search;
    const isVerified = this.proof.isAuthentic(raw, line as never);
    const at = { fromMs: toMs, toMs };
    const period = { fromMs: Date.parse(textOf(line.since)) || toMs, toMs };
    const hasLasted = lasting.test(textOf(line.what)) && toMs >= sinceMs - repeatMs;
    if (line.event !== "node" && (toMs >= sinceMs || hasLasted))
      this.addAccess(line, period, isVerified);
    // A forged line can add an access, but must not make the log look complete.
    if (!isVerified && query.publicKeys.length > 0) {
      this.note("unverified", { node: line.node }, at);
      return Number.NaN;
    }
    if (!isVerified) this.note("unsigned", { node: line.node }, at);
    this.extendRange(line, toMs);
    if (Array.isArray(line.after))
      this.note(
        "start",
        line,
        at,
        `${textOf(line.after[0])} ${checkpointIn(line.after)?.seq ?? 0}`,
      );
    if (line.event === "node") this.addOfNode(line, period);
    return toMs;
  }

  private extendRange(line: Line, timeMs: number): void {
    const seq = Number(textOf(line.seq)) || 0;
    const known = this.ranges.get(textOf(line.run));
    if (known !== undefined && seq >= known.first - 1 && seq <= known.last) {
      known.first = Math.min(known.first, seq);
      known.fromMs = Math.min(known.fromMs, timeMs);
      known.toMs = Math.max(known.toMs, timeMs);
      return;
    }
    if (known !== undefined) this.noteRange(known);
    this.ranges.set(textOf(line.run), {
      line,
      first: seq,
      last: seq,
      fromMs: timeMs,
      toMs: timeMs,
    });
  }

  private noteRange({ line, first, last, fromMs, toMs }: Range): void {
    this.note("run", line, { fromMs, toMs }, `${first}-${last}`);
  }

  /** Call after the last line of a page. */
  finish(): void {
    for (const range of this.ranges.values()) this.noteRange(range);
  }

  private note(kind: FindingKind, { node, run }: Line, period: Period, text = ""): void {
    this.findings.add({ kind, nodeId: textOf(node), run: textOf(run), text, ...period });
  }

  private addOfNode(line: Line, period: Period): void {
    const { what, detail } = line;
    const isUnsigned = line.cluster === undefined;
    if (what === "start" && isUnsigned) this.note("start", line, period);
    if (what === "end" || (what === "stop" && isUnsigned)) this.note("end", line, period);
    if (what === "audit-gap") this.note("gap", line, period, textOf(detail?.count));
    if (what !== "audit-rules") return;
    const tags = listOf(line.ruleTags);
    const scopes = this.search.query.scopes.filter(({ tag }) => tags.includes(tag));
    this.note("rules", line, period, describe(scopes));
    for (const node of listOf(detail?.nodes)) this.note("member", { node }, period);
  }

  private addAccess(line: Line, period: Period, isVerified: boolean): void {
    const tags = listOf(line.keyTags);
    const isNamed = this.search.query.keyTags.some((tag) => tags.includes(tag));
    const isPossible =
      line.event === "access"
        ? line.unnamed !== undefined
        : general.test(`${textOf(line.event)} ${textOf(line.what)}`) &&
          (line.code === undefined || line.what === "sync-end");
    if (!isNamed && !isPossible) return;
    const fields = line.event === "access" ? line : { ...line, code: undefined };
    const access = accessOf(fields, isVerified);
    const kind = isNamed ? "access" : "possible";
    this.findings.add({ kind, nodeId: "", run: "", text: "", access, ...period });
  }
}

/**
 * Searches the next part of a log.
 * @param files - Newest first. Each may be compressed with gzip.
 */
export function searchPage(
  disk: Disk,
  files: readonly string[],
  search: Search,
  isSigned: IsSigned,
): SearchPage {
  const cursor: Cursor =
    search.cursor === "" ? { file: 0, before: null } : JSON.parse(search.cursor);
  const lines = new LineSearch(search, isSigned, cursor.proof);
  const { findings } = lines;
  let { file, before } = cursor;
  // The rules at `sinceMs` are in an earlier line.
  const oldestMs = search.sinceMs - 2 * repeatMs;
  for (let n = 0; n < chunksPerPage && findings.count < findingsPerPage; n++) {
    if (file >= files.length) break;
    let start = 0;
    let newestMs = Number.NaN;
    try {
      const chunk = linesBefore(disk, files[file], before ?? Infinity, chunkBytes);
      start = chunk.start;
      for (const raw of chunk.lines) {
        const timeMs = lines.add(raw);
        if (timeMs > newestMs || Number.isNaN(newestMs)) newestMs = timeMs;
      }
    } catch (error) {
      const text = `${files[file]} (${codeOf(error)})`;
      const { nodeId } = search;
      findings.add({ kind: "unreadable", nodeId, run: "", text, fromMs: 0, toMs: 0 });
    }
    before = start > 0 ? start : null;
    if (newestMs < oldestMs) file = files.length;
    else if (start === 0) file++;
    if (files[file]?.endsWith(".gz")) break;
  }
  lines.finish();
  const next: Cursor = { file, before, proof: lines.proof.state };
  return { findings: findings.all, cursor: file < files.length ? JSON.stringify(next) : "" };
}
