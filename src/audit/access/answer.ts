/**
 * Answers who has touched a key, from the findings in the logs of all nodes. Hazard: an empty
 * answer could be taken for proof. So it also lists the commands that may have reached the key
 * without naming it, and every period and node that it could not see. The console uses it too.
 * @module
 */
import {
  type Access,
  accessWindowMs,
  type Finding,
  type FindingKind,
  Findings,
  fullScope,
  type Period,
  type SearchPage,
} from "./findings.ts";

export interface AuditAccess extends Access {
  /** ISO 8601. They span all accesses with the same fields, so they are exact to 5 seconds. */
  readonly first: string;
  readonly last: string;
}

/** Something that an answer could not see. */
export interface AuditLimit {
  readonly kind: keyof typeof isFault;
  readonly nodeId: string;
  /** A sentence. */
  readonly text: string;
}

export interface AuditAnswer {
  /** The commands that named the key, oldest first. */
  readonly accesses: readonly AuditAccess[];
  /** The commands that may have reached the key without naming it. */
  readonly possible: readonly AuditAccess[];
  readonly limits: readonly AuditLimit[];
  /** What no audit log records. */
  readonly neverRecorded: string;
  /** False if a log could not be searched, or was changed, or has lines that cannot be verified. */
  readonly isComplete: boolean;
}

/** True for the limits that need attention. The others also occur in normal operation. */
const isFault = {
  "not-searched": true,
  unwritten: true,
  missing: true,
  unverified: true,
  unsigned: false,
  "former-node": false,
  "log-begins": false,
  "no-rule": false,
  "partial-rule": false,
  gap: false,
  "unclean-stop": false,
  stopped: false,
} as const;

const neverRecorded =
  "The audit log never records PUBLISH, expiry, eviction, or commands that work on files, such " +
  "as export and restore. An import appears as the writes of the user with which it has logged " +
  "in. A blocked command, or a subscription in the library, is recorded only when it begins.";

const iso = (ms: number): string => new Date(ms).toISOString();
const during = ({ fromMs, toMs }: Period): string => `From ${iso(fromMs)} to ${iso(toMs)}`;
const byTime = (one: Period, other: Period): number => one.fromMs - other.fromMs;

/** The authentic lines of a node from one start to its stop. */
interface Run extends Period {
  readonly nodeId: string;
  readonly run: string;
  readonly lastSeq: number;
  /** The time of the line before the first hole, or null. */
  readonly holeAfterMs: number | null;
}

/** @param ranges - Its findings of the kind `run`, oldest first. They may overlap. */
function runOf(ranges: readonly Finding[]): Run {
  const bySeq = ranges
    .map(({ text, toMs }) => ({ toMs, seqs: text.split("-").map(Number) }))
    .sort((one, other) => one.seqs[0] - other.seqs[0]);
  let [lastSeq] = bySeq[0].seqs;
  let toMs = 0;
  let holeAfterMs: number | null = null;
  for (const range of bySeq) {
    if (range.seqs[0] > lastSeq + 1) holeAfterMs ??= toMs;
    lastSeq = Math.max(lastSeq, range.seqs[1]);
    toMs = Math.max(toMs, range.toMs);
  }
  const [{ nodeId, run, fromMs }] = ranges;
  return { nodeId, run, fromMs, toMs, lastSeq, holeAfterMs };
}

/** True if a run has its first line, and its predecessor the last line that it had confirmed. */
function follows(start: Finding | undefined, runs: readonly Run[]): boolean {
  if (start === undefined) return false;
  const [id, seq] = start.text.split(" ");
  return ["", "none"].includes(id) || runs.some((one) => one.run === id && one.lastSeq >= +seq);
}

/** A part of a node's history. Its kind is null if everything was recorded. */
interface Stretch extends Period {
  readonly kind: AuditLimit["kind"] | null;
  readonly text: string;
}

const stopped = { kind: "stopped", text: "was stopped, or ran without this audit log" } as const;
const crashed = {
  kind: "unclean-stop",
  text: "stopped uncleanly, or could not write its log, so its accesses are unknown",
} as const;

/** @param states - The run's findings of the kind `rules`, oldest first. */
function stretchesOf(run: Period, states: readonly Finding[]): Stretch[] {
  const hasFirst = states.length > 0 && states[0].fromMs <= run.fromMs;
  const all = hasFirst ? states : [{ fromMs: run.fromMs, text: "" }, ...states];
  return all.map(({ fromMs, text }, n) => {
    const period = { fromMs, toMs: all.at(n + 1)?.fromMs ?? run.toMs };
    if (text === fullScope) return { kind: null, text, ...period };
    if (text !== "") return { kind: "partial-rule", text: `recorded only ${text}`, ...period };
    return { kind: "no-rule", text: "had no rule that is known to select this key", ...period };
  });
}

/** Joins equal neighbors, and omits the stops of a node that was not recording anyway. */
function joined(stretches: readonly Stretch[]): Stretch[] {
  const isWithoutRule = (n: number): boolean => stretches[n]?.kind === "no-rule";
  const result: Stretch[] = [];
  for (const [n, one] of stretches.entries()) {
    const isStop = one.kind === "stopped" || one.kind === "unclean-stop";
    const last = result.at(-1);
    if (isStop && isWithoutRule(n - 1) && isWithoutRule(n + 1)) continue;
    if (last?.text === one.text) result[result.length - 1] = { ...last, toMs: one.toMs };
    else result.push(one);
  }
  return result;
}

export class AuditInquiry {
  private readonly sinceMs: number;
  private readonly findings = new Findings();
  /** For each node that was asked, why it could not be searched, or null. */
  private readonly problems = new Map<string, string | null>();
  private limits: AuditLimit[] = [];

  /** @param sinceMs - Milliseconds since 1970, or 0 for everything that the logs contain. */
  constructor(sinceMs: number) {
    this.sinceMs = sinceMs;
  }

  /** Reads all pages of a search. @throws whatever `next` throws. */
  async read(next: (cursor: string) => SearchPage | Promise<SearchPage>): Promise<void> {
    let cursor = "";
    do {
      const page = await next(cursor);
      for (const finding of page.findings) this.findings.add(finding);
      cursor = page.cursor;
    } while (cursor !== "");
  }

  /** Like `read`, for the log of a present node. A failure becomes a limit of the answer. */
  async readNode(
    nodeId: string,
    next: (cursor: string) => Promise<SearchPage>,
    explain: (error: unknown) => string,
  ): Promise<void> {
    this.problems.set(nodeId, await this.read(next).then(() => null, explain));
  }

  answer(): AuditAnswer {
    this.limits = [];
    const byKind = Map.groupBy(this.findings.all.sort(byTime), ({ kind }) => kind);
    const all = (kind: FindingKind): Finding[] => byKind.get(kind) ?? [];
    for (const [nodeId, problem] of this.problems)
      if (problem !== null) this.limit("not-searched", nodeId, `was NOT SEARCHED: ${problem}`);
    this.explainFindings(all);
    const marks = Map.groupBy([...all("start"), ...all("end"), ...all("rules")], ({ run }) => run);
    const allRuns = [...Map.groupBy(all("run"), ({ run }) => run).values()].map(runOf);
    for (const runs of Map.groupBy(allRuns, ({ nodeId }) => nodeId).values())
      this.explainRuns(
        runs,
        (run, kind) => marks.get(run)?.filter((one) => one.kind === kind) ?? [],
      );
    const rowsOf = (kind: FindingKind): AuditAccess[] =>
      all(kind).flatMap(({ access, fromMs, toMs }) => {
        if (access === undefined) return [];
        const { user, from, command, db, result, isVerified } = access;
        const fields = { user, from, access: access.access, command, db, result, isVerified };
        return { ...fields, first: iso(fromMs), last: iso(toMs) };
      });
    const { limits } = this;
    const isComplete = !limits.some(({ kind }) => isFault[kind]);
    const accesses = rowsOf("access");
    const possible = rowsOf("possible");
    return { accesses, possible, limits, neverRecorded, isComplete };
  }

  private limit(kind: AuditLimit["kind"], nodeId: string, text: string, period?: Period): void {
    if (period !== undefined && period.toMs < this.sinceMs) return;
    const fromMs = Math.max(period?.fromMs ?? 0, this.sinceMs);
    const when = period === undefined ? "" : `${during({ ...period, fromMs })}, `;
    this.limits.push({ kind, nodeId, text: `${when}${nodeId} ${text}.` });
  }

  private explainFindings(all: (kind: FindingKind) => Finding[]): void {
    for (const { nodeId, text } of all("unreadable"))
      this.limit(
        "not-searched",
        nodeId,
        `could not read ${text}; decompress it, or correct its permissions`,
      );
    for (const { nodeId } of all("unwritten"))
      this.limit("unwritten", nodeId, "cannot write its newest events; see `strongroom health`");
    for (const { nodeId } of all("unsigned"))
      this.limit("unsigned", nodeId, "signs no lines, because the database is not encrypted");
    const unverified =
      "has lines that are NOT VERIFIED. They are unsigned, forged, or from before a restore, in " +
      "which case --public-key can add the earlier audit key";
    for (const one of all("unverified")) this.limit("unverified", one.nodeId, unverified, one);
    for (const one of all("gap"))
      this.limit("gap", one.nodeId, `could not write its log, and dropped ${one.text} events`, one);
    const seen = new Set([...this.problems.keys(), ...all("run").map(({ nodeId }) => nodeId)]);
    const former = "belonged to the cluster. If you have kept its log, add that with --file";
    for (const one of all("member"))
      if (!seen.has(one.nodeId)) this.limit("former-node", one.nodeId, former, one);
  }

  /** @param runs - Those of one node, oldest first. */
  private explainRuns(runs: Run[], marksOf: (run: string, kind: FindingKind) => Finding[]) {
    const [{ nodeId, fromMs: beginMs }] = runs;
    if (beginMs > this.sinceMs)
      this.limit("log-begins", nodeId, `has no log from before ${iso(beginMs)}`);
    const stretches: Stretch[] = [];
    for (const [n, run] of runs.entries()) {
      if (run.holeAfterMs !== null)
        this.limit("missing", nodeId, `has MISSING OR CHANGED lines after ${iso(run.holeAfterMs)}`);
      const [start] = marksOf(run.run, "start");
      if (n > 0 && run.fromMs >= this.sinceMs && !follows(start, runs))
        this.limit("missing", nodeId, `has MISSING OR CHANGED lines before ${iso(run.fromMs)}`);
      stretches.push(...stretchesOf(run, marksOf(run.run, "rules")));
      const next = runs.at(n + 1);
      const hasEnded = marksOf(run.run, "end").length > 0;
      const fromMs = hasEnded ? run.toMs : Math.max(run.fromMs, run.toMs - accessWindowMs);
      if (next !== undefined)
        stretches.push({ ...(hasEnded ? stopped : crashed), fromMs, toMs: next.fromMs });
      else if (!hasEnded && !this.problems.has(nodeId))
        this.limit("unclean-stop", nodeId, `has no log from after ${iso(run.toMs)}`);
    }
    for (const one of joined(stretches))
      if (one.kind !== null) this.limit(one.kind, nodeId, one.text, one);
  }
}
