/**
 * The environment of a command: files, clock, output. Tests pass their own, so they need no child
 * process.
 * @module
 */
import { join, resolve } from "node:path";
import type { Readable, Writable } from "node:stream";
import type { Random } from "../base/ports.ts";
import type { Container } from "../platform/process/container.ts";
import type { SetupContext } from "../setup/context.ts";
import { isInMemory } from "./image/layout.ts";

/** The standard streams, for a command that is interactive or prints bytes. */
export interface Streams {
  readonly input: Readable & { readonly isTTY?: boolean };
  readonly output: Writable & { readonly isTTY?: boolean };
  readonly error: Writable;
}

export interface CliContext extends SetupContext {
  readonly random: Random;
  /** Writes a line to standard output. */
  out(line: string): void;
  /** Writes a line to standard error. */
  err(line: string): void;
  /** Writes raw text to standard error. Only set if that is a terminal. */
  readonly redraw?: (text: string) => void;
  readonly streams?: () => Streams;
  /** The user's home directory, which contains the default key file. Empty if there is none. */
  readonly home: string;
  /** The root of the clone that the program runs from. Absent for an installed program. */
  readonly clone?: string | undefined;
  /** Set only in the container image. */
  readonly container?: Container | undefined;
}

/**
 * True for the directory of `npm start`, which a developer deletes in order to start afresh, and
 * for a container's tmpfs.
 */
export function isDisposable({ clone, container }: CliContext, dataDir: string): boolean {
  if (container !== undefined) return isInMemory(container, dataDir);
  return clone !== undefined && resolve(dataDir) === join(clone, "data");
}
