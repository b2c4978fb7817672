/**
 * Searches the files of an audit log for everything that bears on who has touched one key. It reads
 * from the newest line backwards, one bounded page at a time. Hazard: whoever can write the files
 * can put anything in a line, so its fields are converted and shortened before they are reported.
 * @module
 */
import type { Disk } from "../../base/ports.ts";
import { codeOf } from "../event.ts";
import { linesBefore } from "../pages.ts";
import type { IsSigned } from "../run.ts";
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
import { rulesRepeatMs } from "./rule-lines.ts";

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

/** The events that are recorded without a rule, and that can expose or delete any key. */
const general =
  /^command (flush(all|db)|swapdb|monitor|p?sync|sync-end|debug|ft\.drop.*)$|^erasure del/;

const textOf = (value: unknown): string =>
  typeof value === "string" || typeof value === "number" ? `${value}`.slice(0, textLengthMax) : "";
const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

function parse(raw: string): Line | null {
  try {
    return JSON.parse(raw);
  } catch {
    // The next authentic line shows whether one is missing.
    return null;
  }
}

function accessOf({ user, from, what, code, detail }: Line, isVerified: boolean): Access {
  return {
    user: textOf(user),
    from: textOf(from),
    access: textOf(detail?.access) || "any",
    command: textOf(what),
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
    return `${what} by ${users === "*" ? "all users" : `the users ${users}`}`;
  });
  return parts.includes(fullScope) ? fullScope : parts.sort().join(", ");
}

class LineSearch {
  readonly findings = new Findings();
  readonly proof: BackwardProof;
  private readonly search: Search;

  constructor(search: Search, isSigned: IsSigned, state: ProofState | undefined) {
    this.search = search;
    this.proof = new BackwardProof(search.query.publicKeys, isSigned, state);
  }

  private isOwn({ cluster, node }: Line): boolean {
    const { query, nodeId } = this.search;
    if (cluster !== undefined) return query.clusterIds.includes(cluster);
    return node !== undefined && (nodeId === "" || node === nodeId);
  }

  /** @returns the time of the line, or NaN if it has none. */
  add(raw: string): number {
    const line = parse(raw);
    const toMs = Date.parse(textOf(line?.time));
    if (line === null || Number.isNaN(toMs) || !this.isOwn(line)) return toMs;
    const verdict = this.proof.check(raw, line as never);
    const at = { fromMs: toMs, toMs };
    const period = { fromMs: Date.parse(textOf(line.since)) || toMs, toMs };
    this.note("run", line, at);
    if (verdict === "unverified") this.note("unverified", line, at);
    if (verdict === "after-hole") this.note("missing", line, at);
    if (Array.isArray(line.after)) this.note("start", line, at, textOf(line.after[0]));
    if (line.event === "node") this.addOfNode(line, period);
    else if (toMs >= this.search.sinceMs) this.addAccess(line, period, verdict !== "unverified");
    return toMs;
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
  const oldestMs = search.sinceMs - 2 * rulesRepeatMs;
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
  const next: Cursor = { file, before, proof: lines.proof.state };
  return { findings: findings.all, cursor: file < files.length ? JSON.stringify(next) : "" };
}
