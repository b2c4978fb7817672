/**
 * Numbers and signs the lines of one run, which lasts from a start of the node to its stop. Hazard:
 * the log may have been rewritten, so nothing that is signed here was read from it. The fields of
 * the hash chain are added afterwards. See docs/formats/audit.md.
 * @module
 */
import { sha256 } from "./chain.ts";

interface AuditSigner {
  readonly publicKey: string;
  sign(message: Uint8Array): string;
}

/** What an open node provides for its audit log. */
export interface AuditKeys {
  readonly clusterId: string;
  /** Null without encryption, and while the keys are closed. */
  signer(): AuditSigner | null;
  /** The list that the previous run stored; `[noRun]` or `[forgedRun]` if there is no valid one. */
  readRuns(): readonly string[];
  /** Stores the list durably under a MAC. Call it only while there is a signer. */
  writeRuns(runs: readonly string[]): void;
}

export const noRun = "none";
export const forgedRun = "invalid";
const unconfirmedRunsMax = 16;

/** @param line - Without `sig` and the chain fields. */
export function signedBytes(clusterId: string, line: string): Buffer {
  return Buffer.from(`strongroom-audit-1\n${clusterId}\n${line}`);
}

export class AuditRun {
  keys: AuditKeys | null = null;
  /** True once the data directory states that this run is in the log. */
  isConfirmed = false;
  private readonly id: string;
  private readonly failed: (error: Error) => void;
  private seq = 0;
  private own = "";
  /** Outlives the node's keys, because the last lines are written after the node has closed. */
  private signer: AuditSigner | null = null;
  private hasFailed = false;

  /** @param failed - Called once if the run cannot be recorded in the data directory. */
  constructor(id: string, failed: (error: Error) => void) {
    this.id = id;
    this.failed = failed;
  }

  get isSigned(): boolean {
    return this.signer !== null;
  }

  /** @returns the text of the run's next line. */
  line(fields: object): string {
    const numbered = { ...fields, run: this.id, seq: ++this.seq, own: this.own };
    const text = this.signed(numbered) ?? JSON.stringify(numbered);
    this.own = sha256(text);
    return text;
  }

  private signed(fields: object): string | null {
    const { keys } = this;
    const signer = keys?.signer() ?? this.signer;
    if (keys === null || signer === null) return null;
    const first = this.isSigned ? {} : { after: this.announce(keys) };
    this.signer = signer;
    const all = { ...fields, ...first, cluster: keys.clusterId, key: signer.publicKey };
    const sig = signer.sign(signedBytes(keys.clusterId, JSON.stringify(all)));
    return JSON.stringify({ ...all, sig });
  }

  /**
   * Records that this run may be in the log. A crash before `confirm` thus looks neither like a
   * removed run nor like a clone's.
   * @returns the last run that is certainly in the log, followed by those that may be.
   */
  private announce(keys: AuditKeys): readonly string[] {
    const runs = keys.readRuns();
    this.record([runs[0], ...runs.slice(1).slice(-unconfirmedRunsMax), this.id]);
    return runs;
  }

  /** Call once the first signed line is durable. */
  confirm(): void {
    this.isConfirmed = this.record([this.id]);
  }

  private record(runs: readonly string[]): boolean {
    if (this.keys === null || this.keys.signer() === null) return false;
    try {
      this.keys.writeRuns(runs);
      return true;
    } catch (error) {
      if (!this.hasFailed) this.failed(error as Error);
      this.hasFailed = true;
      return false;
    }
  }

  /** Releases the private key. */
  close(): void {
    this.keys = null;
    this.signer = null;
  }
}
