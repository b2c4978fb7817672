/**
 * Prints the results of the admin commands: as one JSON object with `--json`, else as tables and
 * sentences.
 * @module
 */
import { writeFileSync } from "node:fs";
import { StrongroomError } from "../../base/errors.ts";
import type { Applied } from "../../replica/api/key-api.ts";
import type { CliContext } from "../context.ts";
import type { Options } from "./target.ts";

/** Prints `answer` as JSON with `--json`, else as the lines that `lines` returns. */
export function print<T>(
  context: CliContext,
  options: Options,
  answer: T,
  lines: (answer: T) => readonly string[],
): void {
  if (options.json === true) context.out(JSON.stringify(answer, null, 2));
  else for (const line of lines(answer)) context.out(line);
}

/** Formats a time in UTC, or returns a dash if it is unknown. */
export function renderTime(ms: number): string {
  return ms === 0 ? "-" : new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
}

/** Returns text such as `since log entry 17`, or a note that the change had already been made. */
export function since({ appliedIndex, changed }: Applied): string {
  return changed ? `since log entry ${appliedIndex}` : `unchanged since log entry ${appliedIndex}`;
}

export function save(path: string, text: string): void {
  try {
    writeFileSync(path, text, { mode: 0o600, flag: "wx" });
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
    throw new StrongroomError("CONFIG_INVALID", `--out ${path}: ${code}`, { cause });
  }
}
