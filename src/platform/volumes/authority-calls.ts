/**
 * Reads the files of the default certificate authorities, on a volume thread.
 * @module
 */
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";

export interface AuthorityFiles {
  /** Changes whenever one of the files does. */
  readonly version: string;
  readonly texts: readonly string[];
  /** What Node has found in the system's store. It looks only once per process. */
  readonly ofSystem: readonly string[];
}

/** As in OpenSSL, an unreadable file adds no authority. A connection that needs it says so. */
function ifReadable<T>(read: () => T[]): T[] {
  try {
    return read();
  } catch {
    return [];
  }
}

function versionOf(path: string): number[] {
  const { ino, size, ctimeMs } = statSync(path);
  return [ino, size, ctimeMs];
}

/** @returns null if the files still have the known version. */
export function readAuthorities(
  files: readonly string[],
  folders: readonly string[],
  knownVersion: string | null,
): AuthorityFiles | null {
  const filesIn = (folder: string) => readdirSync(folder).map((name) => join(folder, name));
  const paths = [...files, ...folders.flatMap((folder) => ifReadable(() => filesIn(folder)))];
  const version = paths.map((path) => ifReadable(() => versionOf(path))).join();
  if (version === knownVersion) return null;
  const texts = paths.flatMap((path) => ifReadable(() => [readFileSync(path, "latin1")]));
  const ofSystem = process.getBuiltinModule("node:tls").getCACertificates("system");
  return { version, texts, ofSystem };
}
