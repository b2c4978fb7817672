/**
 * An import reports its progress to the command line, and asks whether the user wants to stop.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Endpoint, Send } from "./client.ts";

export interface Report {
  /** The present state, which replaces the previous one. Called about once per second. */
  progress(text: string): void;
  /** A line that stays. */
  note(text: string): void;
  /** A line of the result. Only such a line may name a key. */
  list(line: string): void;
  /** The target will differ from the source in a way that a line has described. */
  differs?(): void;
  /** The user wants to stop. */
  readonly stopping: boolean;
}

/** The treatment of a target that contains data. */
export type Filled = "refuse" | "flush" | "merge";

export interface ImportRequest {
  readonly target: Endpoint;
  readonly filled: Filled;
  /** Go on without the data that the target cannot store. */
  readonly skips: boolean;
  /** Only look for obstacles. */
  readonly checks: boolean;
  /** A random text that identifies this process. */
  readonly owner: string;
  readonly report: Report;
}

/** The report of several lanes. When one fails, it asks the others to stop. */
export class SharedReport implements Report {
  readonly progress: Report["progress"];
  readonly note: Report["note"];
  readonly list: Report["list"];
  private readonly report: Report;
  private hasFailed = false;

  constructor(report: Report) {
    this.report = report;
    this.progress = (text) => report.progress(text);
    this.note = (text) => report.note(text);
    this.list = (line) => report.list(line);
  }

  get stopping(): boolean {
    return this.hasFailed || this.report.stopping;
  }

  stop(): void {
    this.hasFailed = true;
  }
}

/** Text of a size for progress lines. */
export function mebibytes(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

/** @throws IMPORT_INTERRUPTED if the user wants to stop. */
export function checkStop(report: Report): void {
  if (report.stopping) throw new StrongroomError("IMPORT_INTERRUPTED");
}

/** A `send` that throws IMPORT_INTERRUPTED when the user wants to stop. */
export function stoppable(send: Send, report: Report): Send {
  return (...words) => {
    checkStop(report);
    return send(...words);
  };
}
