/**
 * Finds out when each signing key of an audit log was replaced. Hazard: a thief keeps a key that
 * was locked out, and the operator still needs its public key for the older lines. The order of the
 * keys comes from the operator, because the thief could make the log show any order.
 * @module
 */

/** A line with a valid signature. */
export interface SignedLine {
  readonly key: string;
  /** Increases from line to line of the log. */
  readonly position: number;
  /** NaN if the line has no valid time. */
  readonly timeMs: number;
}

export class KeyPeriods {
  private readonly replaced: readonly string[];
  private readonly current: readonly string[];
  private readonly firstLines = new Map<string, SignedLine>();

  /** @param keys - Oldest first. */
  constructor(keys: readonly string[], current: readonly string[] = keys.slice(-1)) {
    this.replaced = [...new Set(keys)].filter((key) => !current.includes(key));
    this.current = current;
  }

  has(key: string): boolean {
    return this.isCurrent(key) || this.replaced.includes(key);
  }

  isCurrent(key: string): boolean {
    return this.current.includes(key);
  }

  add(line: SignedLine): void {
    if (!this.firstLines.has(line.key)) this.firstLines.set(line.key, line);
  }

  get unusedCurrentKeys(): string[] {
    return this.current.filter((key) => !this.firstLines.has(key));
  }

  /** True if a line with a replaced key follows one with a newer key, in the log or in time. */
  isLate({ key, position, timeMs }: SignedLine): boolean {
    const newer = [...this.replaced.slice(this.replaced.indexOf(key) + 1), ...this.current];
    return newer
      .flatMap((other) => this.firstLines.get(other) ?? [])
      .some((first) => position > first.position || !(timeMs <= first.timeMs));
  }
}
