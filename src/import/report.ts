/**
 * The interface through which an import reports its progress to the command line, and checks
 * whether the user wants to stop.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Endpoint, Send } from "./client.ts";

export interface Report {
  /** Shows the current status in place of the previous one. Called about once per second. */
  progress(text: string): void;
  /** Prints a permanent line. */
  note(text: string): void;
  /** Prints a line of the result. Only these lines may contain key names. */
  list(line: string): void;
  /** Records that the target will differ from the source, as described in an earlier line. */
  differs?(): void;
  /** True if the user has asked to stop. */
  readonly stopping: boolean;
}

/** What to do if the target already contains data. */
export type Filled = "refuse" | "flush" | "merge";

/** The ways to read a running server. */
export const methods = ["auto", "psync", "scan"] as const;
export type Method = (typeof methods)[number];

export interface ImportRequest {
  readonly target: Endpoint;
  readonly filled: Filled;
  /** If true, data that the target cannot store is skipped. */
  readonly skips: boolean;
  /** If true, only checks whether the import is possible. */
  readonly checks: boolean;
  /** A random string that identifies this process. */
  readonly owner: string;
  readonly report: Report;
}

/** A report shared by several routes. When one fails, it asks the others to stop. */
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

/** Formats a size for progress lines. */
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
