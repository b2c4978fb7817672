/**
 * Authenticates the lines of an audit log while it is read from the newest to the oldest.
 *
 * Each line contains the hash of the previous line of its run, and the first line of a run that of
 * its predecessor's last durable line. One valid signature therefore proves everything before it,
 * including the lines of keys that have been replaced since, at the cost of one hash for each. A
 * signature is checked only where that chain begins or breaks. See docs/formats/audit.md.
 * @module
 */
import { sha256, withoutChain } from "../chain.ts";
import { checkpointIn, hasSignature, type IsSigned } from "../run.ts";

/** These types hold only for an authentic line. */
interface RunFields {
  readonly run: string;
  readonly seq: number;
  readonly own: string;
  readonly after?: readonly string[];
  readonly cluster?: string;
  readonly key?: string;
}

/** The line that a run's authentic lines name as their predecessor. */
type Expected = readonly [seq: number, hash: string];

/** Can be stored as JSON between the pages of a search. */
export interface ProofState {
  readonly expected: readonly (readonly [run: string, line: Expected])[];
  readonly formerKeys: readonly string[];
}

/** `after-hole` means that the line is authentic, but the one that followed it is missing. */
type Verdict = "authentic" | "after-hole" | "unverified";

const runsMax = 256;

export class BackwardProof {
  private readonly publicKeys: readonly string[];
  private readonly isSigned: IsSigned;
  private readonly expected: Map<string, Expected>;
  /** The keys that authentic lines name. A thief may have one, so it cannot introduce a run. */
  private readonly formerKeys: Set<string>;

  constructor(publicKeys: readonly string[], isSigned: IsSigned, state?: ProofState) {
    this.publicKeys = publicKeys;
    this.isSigned = isSigned;
    this.expected = new Map(state?.expected);
    this.formerKeys = new Set(state?.formerKeys);
  }

  get state(): ProofState {
    return { expected: [...this.expected].slice(-runsMax), formerKeys: [...this.formerKeys] };
  }

  /** @param line - The fields of `raw`. */
  check(raw: string, line: RunFields): Verdict {
    const text = withoutChain(raw);
    const expected = this.expected.get(line.run);
    const isLinked = expected?.[0] === line.seq && expected[1] === sha256(text);
    if (!isLinked && !this.isTrusted(text, line)) return "unverified";
    // Such a line is either a repetition, or follows the last line that was known to be durable.
    if (expected !== undefined && line.seq > expected[0]) return "authentic";
    this.follow(line);
    return isLinked || expected === undefined ? "authentic" : "after-hole";
  }

  private isTrusted(text: string, { run, key = "", cluster }: RunFields): boolean {
    const isKnown =
      this.publicKeys.includes(key) || (this.formerKeys.has(key) && this.expected.has(run));
    return isKnown && hasSignature(text, cluster, key, this.isSigned);
  }

  private follow({ run, seq, own, after = [], key }: RunFields): void {
    this.expected.set(run, [seq - 1, own]);
    if (key !== undefined) this.formerKeys.add(key);
    const checkpoint = checkpointIn(after);
    for (const [n, earlier] of after.entries()) {
      if (this.expected.has(earlier) || earlier.includes(":")) continue;
      this.expected.set(
        earlier,
        n === 0 && checkpoint ? [checkpoint.seq, checkpoint.hash] : [0, ""],
      );
    }
  }
}
