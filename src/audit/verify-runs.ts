/**
 * Verifies the signatures of an audit log, and that its runs are complete and follow each other.
 * Hazard: every line may be authentic while the history is not, because lines or whole runs were
 * removed, or were taken from a clone. See docs/formats/audit.md.
 * @module
 */
import { sha256, withoutChain } from "./chain.ts";
import { KeyPeriods, type SignedLine } from "./key-periods.ts";
import { checkpointIn, forgedRun, hasSignature, type IsSigned, noRun } from "./run.ts";

export interface SignatureRules {
  /** The operator's keys, oldest first. A line's `key` only selects one of them. */
  readonly publicKeys: readonly string[];
  /** The keys that have not been replaced. The default is the last of `publicKeys`. */
  readonly currentKeys?: readonly string[] | undefined;
  readonly isSigned: IsSigned;
  /** True if the operator accepts missing older lines. Anyone could fake a rotation. */
  readonly isPartial: boolean;
}

/** These types hold only for a line that a signature covers. */
interface RunLine {
  readonly time: string;
  readonly node?: string;
  readonly event: string;
  readonly what: string;
  readonly run?: string;
  readonly seq: number;
  readonly own: string;
  readonly after?: readonly string[];
  readonly cluster: string;
  readonly key?: string;
}

interface Run {
  last: { readonly line: RunLine; readonly hash: string; readonly place: string } | null;
  /** The lines since the last valid signature, which the next one covers. */
  pending: { readonly line: RunLine; readonly place: string }[];
  /** The cluster and the node that have signed it, or null without a valid signature. */
  node: string | null;
  hasSuccessor: boolean;
  /** The hash of each line, by `seq`. */
  readonly hashes: Map<number, string>;
  /** The earlier run whose lines up to `seq` this one has signed. */
  predecessor: { readonly run: Run; readonly seq: number } | null;
  /** The lines with a replaced key that no current key covers so far. */
  exposed: (SignedLine & { readonly seq: number; readonly place: string })[];
}

const hasEnded = ({ last }: Run): boolean =>
  last?.line.event === "node" && last.line.what === "end";

export class RunVerifier {
  /** Evidence of a change. */
  readonly problems: string[] = [];
  /** What may be harmless, but cannot be told from a forgery. */
  readonly unproven: string[] = [];
  /** Where lines could be missing in any honest log, too. */
  readonly unchecked: string[] = [];
  private readonly rules: SignatureRules;
  /** Lines of earlier versions have no run. */
  private readonly runs = new Map<string | undefined, Run>();
  /** For each node, the keys that it has signed with so far. */
  private readonly nodes = new Map<string, Set<string>>();
  private readonly periods: KeyPeriods;
  private position = 0;

  constructor(rules: SignatureRules) {
    this.rules = rules;
    this.periods = new KeyPeriods(rules.publicKeys, rules.currentKeys);
  }

  /** @param raw - A line that `parseLine` accepts. */
  add(raw: string, place: string): void {
    const text = withoutChain(raw);
    const line = JSON.parse(raw) as RunLine;
    const run: Run = this.runs.get(line.run) ?? {
      last: null,
      pending: [],
      node: null,
      hasSuccessor: false,
      hashes: new Map(),
      predecessor: null,
      exposed: [],
    };
    this.runs.set(line.run, run);
    if (
      line.run !== undefined &&
      run.last !== null &&
      (line.own !== run.last.hash || line.seq !== run.last.line.seq + 1)
    ) {
      this.problems.push(`${place}: the previous line of its run is missing or was changed`);
      this.giveUp(run);
    }
    if (run.hasSuccessor)
      this.problems.push(`${place}: its run continues after the next one began, as with a clone`);
    else if (hasEnded(run)) this.problems.push(`${place}: its run had already ended`);
    run.last = { line, place, hash: sha256(text) };
    run.hashes.set(line.seq, run.last.hash);
    run.pending.push({ line, place });
    if (!this.hasValidSignature(text, line, place)) return;
    this.cover(run, line);
    this.noteKey(run, line, place);
  }

  private noteKey(run: Run, { key = "", seq, time }: RunLine, place: string): void {
    const signed = { key, seq, place, position: this.position++, timeMs: Date.parse(time) };
    this.periods.add(signed);
    if (!this.periods.isCurrent(key)) {
      run.exposed.push(signed);
      return;
    }
    // The signature covers the run so far, and its predecessors up to their checkpoints.
    for (let next: Run["predecessor"] = { run, seq }; next !== null;) {
      const covered: NonNullable<Run["predecessor"]> = next;
      covered.run.exposed = covered.run.exposed.filter((line) => !(line.seq <= covered.seq));
      next = covered.run.predecessor;
      covered.run.predecessor = null;
    }
  }

  private hasValidSignature(text: string, { key, cluster }: RunLine, place: string): boolean {
    if (key === undefined || !this.periods.has(key)) return false;
    const isValid = hasSignature(text, cluster, key, this.rules.isSigned);
    if (!isValid) this.problems.push(`${place}: the line was changed after it was signed`);
    return isValid;
  }

  private cover(run: Run, signed: RunLine): void {
    const node = `${signed.cluster} ${signed.node}`;
    const keys = this.nodes.getOrInsertComputed(node, () => new Set<string>());
    const [first] = run.pending;
    if (run.node === null && first.line.seq !== 1)
      this.lacksEarlier(`${first.place}: the first lines of its run are missing`, keys);
    for (const { line, place } of run.pending.splice(0)) {
      if (Array.isArray(line.after)) {
        this.checkPredecessor(line.after, line, place, keys);
        this.checkLastLine(run, node, line.after, place);
      }
      if (line.key !== undefined) keys.add(line.key);
    }
    run.node ??= node;
  }

  /** @param keys - Those of the node's earlier lines. */
  private checkPredecessor(
    after: readonly string[],
    { key = "" }: RunLine,
    place: string,
    keys: ReadonlySet<string>,
  ): void {
    const [certain] = after;
    const previous = after.map((id) => this.runs.get(id)).findLast((run) => run !== undefined);
    if (certain === forgedRun)
      this.problems.push(`${place}: the data directory's record of the previous run is invalid`);
    else if (certain !== noRun && !this.runs.has(certain))
      this.lacksEarlier(`${place}: the previous run of its node is missing`, keys);
    else if (previous === undefined && keys.size > 0) {
      // A restore explains a new directory, and it changes the key.
      const list = keys.has(key) ? this.unproven : this.unchecked;
      list.push(`${place}: the node's data directory was replaced, so earlier runs may be missing`);
    }
    if (previous === undefined) return;
    if (previous.hasSuccessor)
      this.problems.push(`${place}: two runs follow the same one, as after a clone or a rollback`);
    previous.hasSuccessor = true;
  }

  private checkLastLine(run: Run, node: string, after: readonly string[], place: string): void {
    const previous = this.runs.get(after[0]);
    const checkpoint = checkpointIn(after);
    if (previous === undefined || checkpoint === null) return;
    const { seq, hash } = checkpoint;
    const [firstSeq] = previous.hashes.keys();
    const isOlder = ([id = "", other]: [string | undefined, Run]): boolean =>
      other.node === node && !after.includes(id);
    if (previous.hashes.get(seq) === hash) run.predecessor = { run: previous, seq };
    // A missing beginning has already been reported. Only the node's oldest run can lack one.
    else if (!(seq < firstSeq) || this.runs.entries().some(isOlder))
      this.problems.push(
        `${place}: the previous run wrote ${seq} lines, but the last are missing or were changed`,
      );
  }

  /** Rotation removes only the oldest lines of a node. */
  private lacksEarlier(text: string, keys: ReadonlySet<string>): void {
    if (keys.size > 0) this.problems.push(text);
    else if (this.rules.isPartial) this.unchecked.push(text);
    else this.unproven.push(`${text}; add --partial if older files were deleted on purpose`);
  }

  private giveUp(run: Run): void {
    const lines = run.pending.splice(0);
    if (lines.length === 0) return;
    const why = lines.some(({ line }) => line.key !== undefined) ? " by any of the given keys" : "";
    this.unproven.push(`${lines[0].place}: ${lines.length} lines of a run are not signed${why}`);
  }

  /** Call after the last line. */
  finish(): void {
    if (this.runs.size === 0) this.unproven.push("the log has no lines");
    for (const run of this.runs.values()) {
      const { last, pending } = run;
      if (pending.length === 0 && !hasEnded(run))
        this.unchecked.push(
          `${last?.place}: the end of its run is unknown: the node is still running or was ` +
            "killed, or later lines were removed",
        );
      this.giveUp(run);
      this.reportExposed(run);
    }
    for (const key of this.position > 0 ? this.periods.unusedCurrentKeys : [])
      this.unproven.push(
        `the current key ${key} has signed no line, so the holder of an older key could have ` +
          "written the whole log",
      );
  }

  private reportExposed({ exposed }: Run): void {
    const late = exposed.filter((line) => this.periods.isLate(line));
    if (late.length > 0)
      this.unproven.push(
        `${late[0].place}: ${late.length} lines are signed with a key that had been replaced`,
      );
    else if (exposed.length > 0)
      this.unchecked.push(
        `${exposed[0].place}: only a replaced key covers ${exposed.length} lines, so they prove ` +
          "nothing if that key has leaked",
      );
  }
}
