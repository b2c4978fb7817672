/**
 * Reads the files that the flags of a command name.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { fileSecret, fileText } from "../base/text-file.ts";

interface Source {
  readonly disk: Pick<Disk, "readFile">;
}

function readBytes({ disk }: Source, path: string, flag: string): Buffer {
  try {
    return disk.readFile(path);
  } catch (cause) {
    const code = (cause as NodeJS.ErrnoException).code ?? "unknown";
    throw new StrongroomError("CONFIG_UNREADABLE", `${flag} ${path}: ${code}`, { cause });
  }
}

/** See `fileText`. @throws CONFIG_INVALID, CONFIG_UNREADABLE. */
export function readText(source: Source, path: string, flag: string, encoding?: "latin1"): string {
  return fileText(readBytes(source, path, flag), `${flag} ${path}`, encoding);
}

/** See `fileSecret`. @throws CONFIG_INVALID, CONFIG_UNREADABLE. */
export function readPassword(source: Source, path: string, flag: string): string {
  return fileSecret(readBytes(source, path, flag), `${flag} ${path}`);
}
