/**
 * Collects the source data that cannot be imported unchanged. The affected key names are part of
 * the command's result, so they go to its output and never into an error.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Word } from "../resp/requests.ts";
import type { Report } from "./report.ts";

/** Maximum number of lines that are remembered, so that a second pass does not repeat them. */
const knownMax = 4_000_000;
/** Maximum number of lines to print for an import that is going to fail anyway. */
const refusedLinesMax = 20;
const kindsMax = 10;

export interface KeyPlace {
  readonly key: Uint8Array;
  readonly database: number;
}

/** A quoted name, without terminal control characters. */
export function quoted(name: Uint8Array): string {
  const escaped = (text: string) => `\\x${text.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `"${Buffer.from(name)
    .toString("latin1")
    .replace(/[^ -~]|["\\]/g, escaped)}"`;
}

export const keyText = ({ key, database }: KeyPlace): string =>
  `key ${quoted(key)} in database ${database}`;

export class Findings {
  /** True if the import skips data that the target cannot store. */
  readonly skips: boolean;
  /** The number of keys and other items that the target cannot store. */
  count = 0;
  /** True while the source is only being checked, during which `unsupported` does not throw. */
  collects = false;
  /** True once `alters` has been called. */
  isInexact = false;
  /** True if the source is running, so that its search indexes are copied separately. */
  isSourceRunning = false;
  /** See `Target.valueBytesMax`. */
  valueBytesMax = Infinity;
  /** See `Target.storesSeries`. */
  storesSeries = true;
  /** True if the target has several groups, so that linked keys must share a slot. */
  hasSeveralGroups = false;
  /** True if a command may create another series in the target. See series-settings.ts. */
  rereadsNewSeries = false;
  private readonly report: Report;
  private readonly listsAll: boolean;
  private readonly known = new Set<string>();
  private readonly kinds = new Set<string>();

  constructor(report: Report, skips: boolean, listsAll = skips) {
    this.report = report;
    this.skips = skips;
    this.listsAll = listsAll || skips;
  }

  /**
   * @param kind - Must not contain user data. @throws IMPORT_DATA_UNSUPPORTED unless the data is
   *   skipped.
   */
  unsupported(kind: string, place?: KeyPlace): void {
    const where = place === undefined ? "" : `${keyText(place)}: `;
    const line = `${this.skips ? "skipped" : "unsupported"}: ${where}${kind}`;
    if (this.isNew(line) && (++this.count <= refusedLinesMax || this.listsAll))
      this.report.list(line);
    if (this.kinds.size < knownMax) this.kinds.add(kind);
    const refusal = this.collects ? null : this.refusal();
    if (refusal !== null) throw refusal;
  }

  /** The kind for `unsupported` if the target would refuse an argument of a command, or null. */
  excessOf(words: readonly Word[]): string | null {
    const { valueBytesMax } = this;
    if (words.every(({ length }) => length <= valueBytesMax)) return null;
    return `a name, string or element above the target's value-bytes-max of ${valueBytesMax} bytes`;
  }

  /** True if `unsupported` has been called with this kind. */
  hasMet(kind: string): boolean {
    return this.kinds.has(kind);
  }

  /** Null if nothing found so far prevents the import. */
  refusal(): StrongroomError | null {
    if (this.skips || this.count === 0) return null;
    return new StrongroomError(
      "IMPORT_DATA_UNSUPPORTED",
      [...this.kinds].slice(0, kindsMax).join(", "),
    );
  }

  shortened(place: KeyPlace): void {
    this.alters(`shortened: ${keyText(place)}: an expiry exceeds the target's limit`);
  }

  /**
   * Reports a difference from the source. The import continues, but is not considered successful.
   */
  alters(line: string): void {
    this.mention(line);
    this.isInexact = true;
    this.report.differs?.();
  }

  /** Reports that RDB data or a command stream has the data of a search module. */
  skipsIndexes(): void {
    if (this.isSourceRunning) return;
    const advice = "run FT.CREATE again, or import from the running server";
    this.mention(`left out: any search indexes, because a file import cannot read them; ${advice}`);
  }

  /** Reports something that does not stop the import. */
  mention(line: string): void {
    if (this.isNew(line)) this.report.list(line);
  }

  private isNew(line: string): boolean {
    if (this.known.has(line)) return false;
    if (this.known.size < knownMax) this.known.add(line);
    return true;
  }
}
