/**
 * The environment of a command: files, clock, output. Tests pass their own, so they need no child
 * process.
 * @module
 */
import type { Clock, Disk, Random } from "../base/ports.ts";

export interface CliContext {
  readonly disk: Disk;
  readonly random: Random;
  readonly clock: Clock;
  /** Writes a line to standard output. */
  out(line: string): void;
  /** Writes a line to standard error. */
  err(line: string): void;
  /** Writes raw text to standard error. Only set if that is a terminal. */
  readonly redraw?: (text: string) => void;
  readonly environment: Record<string, string | undefined>;
  /** The user's home directory, which contains the default key file. Empty if there is none. */
  readonly home: string;
}
