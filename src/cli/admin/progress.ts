/**
 * Shows the progress of a long operation on standard error, so that standard output stays clean for
 * programs. On a terminal it redraws a bar; otherwise it prints a line for each 10 %.
 * @module
 */
import type { CliContext } from "../context.ts";
import type { Options } from "./target.ts";

const barCells = 30;

/** Formats a duration such as `2m 5s`, or returns a dash if it is unknown. */
export function renderDuration(ms: number): string {
  if (ms < 0 || !Number.isFinite(ms)) return "-";
  const seconds = Math.ceil(ms / 1000);
  if (seconds < 60) return `${seconds}s`;
  const minutes = Math.floor(seconds / 60);
  if (minutes < 60) return `${minutes}m ${seconds % 60}s`;
  return `${Math.floor(minutes / 60)}h ${minutes % 60}m`;
}

/** Renders a bar such as `[#####.....]  50%`. @param part - A fraction between 0 and 1. */
function renderBar(part: number): string {
  const bounded = Math.min(1, Math.max(0, part));
  const full = Math.floor(bounded * barCells);
  const percent = String(Math.floor(bounded * 100)).padStart(3);
  return `[${"#".repeat(full)}${".".repeat(barCells - full)}] ${percent}%`;
}

export class Progress {
  readonly #context: CliContext;
  #printedTenth = -1;
  #drawn = 0;

  constructor(context: CliContext) {
    this.#context = context;
  }

  /**
   * Shows the progress.
   * @param part - A fraction between 0 and 1.
   * @param note - Text shown after the bar.
   */
  show(part: number, note: string): void {
    const line = `${renderBar(part)}  ${note}`;
    const { redraw } = this.#context;
    if (redraw !== undefined) {
      redraw(`\r${line.padEnd(this.#drawn)}`);
      this.#drawn = line.length;
      return;
    }
    const tenth = Math.floor(part * 10);
    if (tenth <= this.#printedTenth) return;
    this.#printedTenth = tenth;
    this.#context.err(line);
  }

  /** Finishes the progress bar's line. */
  end(): void {
    if (this.#drawn > 0) this.#context.redraw?.("\n");
    this.#drawn = 0;
  }
}

/** Without a terminal, a step shorter than this prints only its completion. */
const quietMs = 500;

/** Each step has its own progress bar. */
export function stepsOf({ context, options }: { context: CliContext; options: Options }) {
  let shown: { step: string; bar: Progress; sinceMs: number; percent: number } | null = null;
  const settle = (): void => shown?.bar.end();
  const progress = (step: string, part: number): void => {
    if (options.json === true && context.redraw === undefined) return;
    const nowMs = context.clock.monotonicMs();
    if (shown?.step !== step) {
      settle();
      shown = { step, bar: new Progress(context), sinceMs: nowMs, percent: -1 };
    }
    const percent = Math.floor(Math.min(1, part) * 100);
    const isQuiet =
      context.redraw === undefined && percent < 100 && nowMs - shown.sinceMs < quietMs;
    if (percent > shown.percent && !isQuiet) shown.bar.show(percent / 100, step);
    shown.percent = percent;
  };
  return { progress, settle };
}
