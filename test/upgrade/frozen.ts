/**
 * The recordings that a release has frozen. `testdata/SHA256SUMS` lists them, and its lines are
 * never changed or removed, because users have data that looks like these files.
 * @module
 */
import { hash } from "node:crypto";
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { gunzipSync, gzipSync } from "node:zlib";

const folder = join(import.meta.dirname, "testdata");
const listPath = join(folder, "SHA256SUMS");

/** The stored logs of a level: one of ordinary commands, and one of special cases. */
export const levelFiles = (level: number): [string, string] => [
  `level-${level}.json.gz`,
  `level-${level}-special.json.gz`,
];

export const checksumOf = (name: string): string =>
  hash("sha256", readFileSync(join(folder, name)));

/** The checksum of each frozen file, by its path below `testdata`. */
export function frozenFiles(): Map<string, string> {
  const text = existsSync(listPath) ? readFileSync(listPath, "utf8") : "";
  return new Map([...text.matchAll(/^(\w{64}) {2}(.+)$/gm)].map(([, sum, name]) => [name, sum]));
}

/** Adds the files to the list, unless they are already frozen. */
export function freeze(names: readonly string[]): void {
  const frozen = frozenFiles();
  for (const name of names)
    if (!frozen.has(name)) appendFileSync(listPath, `${checksumOf(name)}  ${name}\n`);
}

/** Exits with status 1 if the file is frozen. */
export function refuseFrozen(name: string, remedy: string): void {
  if (!frozenFiles().has(name)) return;
  console.error(`strongroom: ${name} is frozen, so nothing was recorded. ${remedy}`);
  process.exit(1);
}

export function writeRecording(name: string, recording: object): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), gzipSync(JSON.stringify(recording), { level: 9 }));
}

export function readRecording<Recording>(name: string): Recording {
  return JSON.parse(gunzipSync(readFileSync(join(folder, name))).toString());
}
