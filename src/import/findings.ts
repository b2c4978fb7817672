/**
 * Collects the parts of a source that do not arrive as they are. Their keys are the result of the
 * command, so they go to its output and never into an error.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Report } from "./report.ts";

/** Lines that are remembered, so that a second pass over the source does not repeat them. */
const knownMax = 4_000_000;
/** Lines of an import that ends anyway. */
const refusedLinesMax = 20;
const kindsMax = 10;

export interface KeyPlace {
  readonly key: Uint8Array;
  readonly database: number;
}

/** A name in quotes, without bytes that a terminal would act on. */
export function quoted(name: Uint8Array): string {
  const escaped = (text: string) => `\\x${text.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return `"${Buffer.from(name)
    .toString("latin1")
    .replace(/[^ -~]|["\\]/g, escaped)}"`;
}

export const keyText = ({ key, database }: KeyPlace): string =>
  `key ${quoted(key)} in database ${database}`;

export class Findings {
  /** The import goes on without data that the target cannot store. */
  readonly skips: boolean;
  /** Number of keys and other things that the target cannot store. */
  count = 0;
  /** True while the source is only read: `unsupported` does not throw. */
  collects = false;
  private readonly report: Report;
  private readonly listsAll: boolean;
  private readonly known = new Set<string>();
  private readonly kinds = new Set<string>();

  constructor(report: Report, skips: boolean, listsAll = skips) {
    this.report = report;
    this.skips = skips;
    this.listsAll = listsAll || skips;
  }

  /** @param kind - Has no user data. @throws IMPORT_DATA_UNSUPPORTED unless the import goes on. */
  unsupported(kind: string, place?: KeyPlace): void {
    const where = place === undefined ? "" : `${keyText(place)}: `;
    const line = `${this.skips ? "skipped" : "unsupported"}: ${where}${kind}`;
    if (this.isNew(line) && (++this.count <= refusedLinesMax || this.listsAll))
      this.report.list(line);
    if (this.kinds.size < kindsMax) this.kinds.add(kind);
    const refusal = this.collects ? null : this.refusal();
    if (refusal !== null) throw refusal;
  }

  /** Null if nothing that was found so far ends the import. */
  refusal(): StrongroomError | null {
    if (this.skips || this.count === 0) return null;
    return new StrongroomError("IMPORT_DATA_UNSUPPORTED", [...this.kinds].join(", "));
  }

  shortened(place: KeyPlace): void {
    this.alters(`shortened: ${keyText(place)}: an expiry lies beyond the limit of the target`);
  }

  /** Lists a difference from the source. The import goes on, but does not count as a success. */
  alters(line: string): void {
    this.mention(line);
    this.report.differs?.();
  }

  /** Lists something that does not end the import. */
  mention(line: string): void {
    if (this.isNew(line)) this.report.list(line);
  }

  private isNew(line: string): boolean {
    if (this.known.has(line)) return false;
    if (this.known.size < knownMax) this.known.add(line);
    return true;
  }
}
