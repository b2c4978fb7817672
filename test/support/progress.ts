/**
 * The reporter of scripts/test.sh. It prints the progress, each failed file as soon as it ends, and
 * then the details of the failures. The summary is left to scripts/tally.ts, because vitest would
 * count the tests of another tier as skipped.
 * @module
 */
import { MinimalReporter, type TestModule, type TestSpecification } from "vitest/node";

/** A line is printed after each of this many equal shares of the files. */
const shares = 10;
/** The large files run first, so the first share can take much longer than this. */
const silenceMsMax = 30_000;

export default class ProgressReporter extends MinimalReporter {
  /** The kinds of tests, because two runs may print at the same time. */
  private kinds = "";
  private total = 0;
  private done = 0;
  private printedMs = 0;

  override onTestRunStart(specifications: readonly TestSpecification[]): void {
    super.onTestRunStart(specifications);
    this.kinds = [...new Set(specifications.map(({ project }) => project.name))].sort().join(", ");
    this.total = specifications.length;
    this.printedMs = this.start;
  }

  override onTestModuleEnd(module: TestModule): void {
    super.onTestModuleEnd(module);
    const shareOf = (files: number): number => Math.floor((shares * files) / this.total);
    const nowMs = performance.now();
    const endsShare = shareOf(this.done + 1) > shareOf(this.done);
    this.done++;
    if (!endsShare && nowMs - this.printedMs < silenceMsMax) return;
    this.printedMs = nowMs;
    const seconds = Math.round((nowMs - this.start) / 1000);
    this.log(`${this.kinds}: ${this.done} of ${this.total} files, ${seconds} s`);
  }

  override reportTestSummary(): void {}
}
