/**
 * The counters and the corruption that `verify` reports.
 * @module
 */
import { isAbsolute, relative } from "node:path";
import { StrongroomError } from "../../base/errors.ts";

/** One instance of corruption or inconsistency. */
interface Corruption {
  /** Relative to the data directory. */
  readonly path: string;
  /** Offset in the file, or -1 if the whole file is affected. */
  readonly offset: number;
  /** A message of the form `[CODE] …`. It contains no user data. */
  readonly problem: string;
}

/** Number of checked items by kind ("records", "log entries", …). */
export interface VerifyResult {
  readonly counts: Readonly<Record<string, number>>;
  readonly corruption: readonly Corruption[];
}

export class Findings implements VerifyResult {
  readonly counts: Record<string, number> = {};
  readonly corruption: Corruption[] = [];
  private readonly dataDir: string;

  constructor(dataDir: string) {
    this.dataDir = dataDir;
  }

  count(what: string, many = 1): void {
    this.counts[what] = (this.counts[what] ?? 0) + many;
  }

  /**
   * Runs `check` and records an error as corruption at `path`.
   * @returns undefined after an error.
   */
  attempt<T>(path: string, check: () => T, offset = -1): T | undefined {
    try {
      return check();
    } catch (error) {
      this.add(path, offset, error);
      return undefined;
    }
  }

  /**
   * Records that parts of the directory are inconsistent with each other, and what to do about it.
   */
  addWhole(error: unknown): void {
    const problem = error instanceof StrongroomError ? error.explain() : problemOf(error);
    this.corruption.push({ path: ".", offset: -1, problem });
  }

  /**
   * @throws `error` itself if it is neither a StrongroomError nor a system error, which indicates a
   *   bug.
   */
  add(path: string, offset: number, error: unknown): void {
    const place = isAbsolute(path) || path.startsWith(this.dataDir);
    const where = place ? relative(this.dataDir, path) || "." : path;
    this.corruption.push({ path: where, offset, problem: problemOf(error) });
  }
}

function problemOf(error: unknown): string {
  if (error instanceof StrongroomError) return error.message;
  const { code } = error as NodeJS.ErrnoException;
  if (typeof code !== "string") throw error;
  return `[VERIFY_DAMAGED] ${code}`;
}
