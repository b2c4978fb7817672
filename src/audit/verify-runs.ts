/**
 * Verifies the signatures of an audit log, and that its runs are complete and follow each other.
 * Hazard: every line may be authentic while the history is not, because lines or whole runs were
 * removed, or were taken from a clone. See docs/formats/audit.md.
 * @module
 */
import { sha256, withoutChain } from "./chain.ts";
import { forgedRun, noRun, signedBytes } from "./run.ts";

export interface SignatureRules {
  /** The operator's keys. A line's `key` only selects one of them. */
  readonly publicKeys: readonly string[];
  readonly isSigned: (message: Uint8Array, signature: string, publicKey: string) => boolean;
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
  isCovered: boolean;
  hasSuccessor: boolean;
}

const signatureField = /,"sig":"([0-9a-f]{128})"\}$/;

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

  constructor(rules: SignatureRules) {
    this.rules = rules;
  }

  /** @param raw - A line that `parseLine` accepts. */
  add(raw: string, place: string): void {
    const text = withoutChain(raw);
    const line = JSON.parse(raw) as RunLine;
    const run = this.runs.get(line.run) ?? {
      last: null,
      pending: [],
      isCovered: false,
      hasSuccessor: false,
    };
    this.runs.set(line.run, run);
    if (line.run !== undefined && run.last !== null && line.own !== run.last.hash) {
      this.problems.push(`${place}: the previous line of its run is missing or was changed`);
      this.giveUp(run);
    }
    if (run.hasSuccessor)
      this.problems.push(`${place}: its run continues after the next one began, as with a clone`);
    run.last = { line, place, hash: sha256(text) };
    run.pending.push({ line, place });
    if (this.hasValidSignature(text, line, place)) this.cover(run, line);
  }

  private hasValidSignature(text: string, { key, cluster }: RunLine, place: string): boolean {
    const { publicKeys, isSigned } = this.rules;
    if (key === undefined || !publicKeys.includes(key)) return false;
    const found = signatureField.exec(text);
    const isValid =
      found !== null &&
      typeof cluster === "string" &&
      isSigned(signedBytes(cluster, `${text.slice(0, found.index)}}`), found[1], key);
    if (!isValid) this.problems.push(`${place}: the line was changed after it was signed`);
    return isValid;
  }

  private cover(run: Run, signed: RunLine): void {
    const node = `${signed.cluster} ${signed.node}`;
    const keys = this.nodes.get(node) ?? new Set<string>();
    this.nodes.set(node, keys);
    const [first] = run.pending;
    if (!run.isCovered && first.line.seq !== 1)
      this.lacksEarlier(`${first.place}: the first lines of its run are missing`, keys);
    for (const { line, place } of run.pending.splice(0)) {
      if (line.after !== undefined) this.checkPredecessor(line.after, line, place, keys);
      if (line.key !== undefined) keys.add(line.key);
    }
    run.isCovered = true;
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
      const hasEnded = last?.line.event === "node" && last.line.what === "end";
      if (pending.length === 0 && !hasEnded)
        this.unchecked.push(
          `${last?.place}: the end of its run is unknown: the node is still running or was ` +
            "killed, or later lines were removed",
        );
      this.giveUp(run);
    }
  }
}
