/**
 * Authenticates the lines of an audit log while it is read from the newest to the oldest.
 *
 * Each line contains the hash of the previous line of its run, and the first line of a run that of
 * its predecessor's last durable line. One valid signature therefore proves everything before it,
 * including the lines of keys that have been replaced since, at the cost of one hash for each. A
 * signature is checked only where that chain begins or breaks. Whether lines are missing is left
 * to the answer, because the order in the files cannot be trusted. See docs/formats/audit.md.
 * @module
 */
import { sha256, withoutChain } from "../chain.ts";
import { checkpointIn, hasSignature, type IsSigned } from "../run.ts";

/** These types hold only for an authentic line. */
interface RunFields {
  readonly run: string;
  readonly own: string;
  readonly after?: readonly string[];
  readonly cluster?: string;
  readonly key?: string;
}

/** Can be stored as JSON between the pages of a search. */
export interface ProofState {
  readonly expected: readonly (readonly [run: string, hash: string])[];
  readonly formerKeys: readonly string[];
}

const runsMax = 256;

export class BackwardProof {
  private readonly publicKeys: readonly string[];
  private readonly isSigned: IsSigned;
  /** By run, the hash of a line that is known to be authentic. Empty if only the run is known. */
  private readonly expected: Map<string, string>;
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
  isAuthentic(raw: string, line: RunFields): boolean {
    const text = withoutChain(raw);
    if (this.expected.get(line.run) !== sha256(text) && !this.isTrusted(text, line)) return false;
    this.follow(line);
    return true;
  }

  private isTrusted(text: string, { run, key = "", cluster }: RunFields): boolean {
    const isKnown =
      this.publicKeys.includes(key) || (this.formerKeys.has(key) && this.expected.has(run));
    return isKnown && hasSignature(text, cluster, key, this.isSigned);
  }

  private follow({ run, own, after = [], key }: RunFields): void {
    this.expected.set(run, own);
    if (key !== undefined) this.formerKeys.add(key);
    for (const [n, earlier] of after.entries())
      if (!earlier.includes(":"))
        this.expected.set(earlier, (n === 0 && checkpointIn(after)?.hash) || "");
  }
}
