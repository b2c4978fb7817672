/**
 * The node's log on standard error: JSON lines, or text on a terminal. Every logged field is
 * selected explicitly, so no command, key, value or password is logged. The message of an
 * unexpected error may quote data, so the log contains only its kind and stack locations.
 * @module
 */
import { isatty } from "node:tty";
import { destination, type Logger, pino } from "pino";
import { StrongroomError } from "../../base/errors.ts";
import { framesOf } from "../../platform/process/stack.ts";

export type { Logger } from "pino";

/** While the log cannot be written, lines that exceed this buffer size are dropped. */
const waitingBytesMax = 2 ** 20;

/** Writes synchronously, so that the last line before an exit is not lost. */
export function openLogger(level: string, fd = 2): Logger {
  const options = { level, base: { pid: process.pid }, timestamp: () => `,"time":"${now()}"` };
  const lines = destination({ fd, sync: true, maxLength: waitingBytesMax });
  // A full disk must not stop the node. Unwritten lines are buffered in memory.
  lines.on("error", () => {});
  return pino(options, isatty(fd) ? { write: (line) => void lines.write(asText(line)) } : lines);
}

/** The prefix for each of pino's numeric levels. */
const prefixes: Readonly<Record<number, string>> = {
  40: "warning: ",
  50: "error: ",
  60: "fatal: ",
};

function asText(line: string): string {
  const { level, time, pid: _, msg, ...fields } = JSON.parse(line);
  const details = Object.entries(fields)
    .filter(([, value]) => value !== "")
    .map(
      ([name, value]) => `${name}: ${typeof value === "string" ? value : JSON.stringify(value)}`,
    );
  const text = details.length === 0 ? `${msg}` : `${msg} (${details.join(", ")})`;
  // A field may quote another program, which must not control the terminal.
  return `${time.slice(11, 19)}Z ${prefixes[level] ?? ""}${text.replace(/\p{Cc}/gu, " ")}\n`;
}

function now(): string {
  return new Date().toISOString();
}

/**
 * Returns the fields of an error that are safe to log: all fields of a StrongroomError, and only
 * the kind and stack locations of any other error.
 */
export function loggableFields(error: unknown): Record<string, unknown> {
  if (error instanceof StrongroomError) return { code: error.code, message: error.explain() };
  if (!(error instanceof Error)) return { kind: typeof error };
  const { code } = error as NodeJS.ErrnoException;
  return {
    kind: error.name,
    ...(typeof code === "string" ? { code } : {}),
    at: framesOf(error).slice(0, 20),
  };
}
