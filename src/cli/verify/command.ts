/**
 * `verify` checks all data of a directory and searches its files for plaintext. It changes nothing,
 * but holds the lock of the directory while it reads. If a node uses the directory, that node
 * checks the data.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { VerifyResult } from "../../node/verify/findings.ts";
import { pathError } from "../../platform/disk/path-errors.ts";
import type { CliContext } from "../context.ts";
import { defaultKeyPath } from "../key-file.ts";
import { type PlaintextScan, patternsOf, scanDirectory } from "../scan.ts";
import type { Settings } from "../settings/resolve.ts";
import { renderTable } from "../table.ts";
import { verifyOnline } from "./online.ts";

export interface VerifyParts {
  /** Decrypts every record and log entry. The caller holds the lock. */
  verifyDirectory(settings: Settings, keks: readonly string[]): Promise<VerifyResult>;
  /** Locks a data directory; null if a node uses it. */
  lockDirectory(dataDir: string): { release(): void } | null;
}

export interface VerifyRequest {
  readonly settings: Settings;
  readonly texts: readonly string[];
  readonly json: boolean;
}

/**
 * The KEKs from the flags, the environment or the configuration file, or else the default key file.
 * KEK names in the data directory are ignored: the directory may come from someone else, and a KEK
 * name can load code or send credentials to a server.
 */
export function keksOf(context: CliContext, { kek }: Settings): readonly string[] {
  if (kek.length > 0) return kek;
  const standard = defaultKeyPath(context);
  return standard !== null && isThere(context.disk, standard) ? [`file:${standard}`] : [];
}

/** Also false if we may not read the path. */
function isThere(disk: Disk, path: string): boolean {
  try {
    return disk.status(path) !== null;
  } catch {
    return false;
  }
}

async function opened(
  context: CliContext,
  parts: VerifyParts,
  settings: Settings,
  texts: readonly string[],
): Promise<VerifyResult | null> {
  const dataDir = settings["data-dir"];
  const lock = parts.lockDirectory(dataDir);
  if (lock === null) {
    return texts.length === 0 ? await verifyOnline(context, settings) : null;
  }
  try {
    return await parts.verifyDirectory(settings, keksOf(context, settings));
  } finally {
    lock.release();
  }
}

function printScan(context: CliContext, scan: PlaintextScan): void {
  for (const { text, form, path, offset } of scan.findings)
    context.out(
      `FOUND text ${text} (${form}) in ${path} ${offset < 0 ? "(name)" : `at ${offset}`}`,
    );
  context.out(`searched ${scan.files} files: found ${scan.findings.length}`);
}

function printOpened(context: CliContext, result: VerifyResult | null): void {
  if (result === null) {
    context.out("a node uses the directory: its records were not checked");
    return;
  }
  const counts = Object.entries(result.counts).map(([what, count]) => [what, count] as const);
  for (const line of renderTable(counts)) context.out(line);
  for (const { path, offset, problem } of result.damage)
    context.out(`DAMAGE ${path}${offset < 0 ? "" : ` at ${offset}`}: ${problem}`);
  context.out(`damage: ${result.damage.length}`);
}

/**
 * Verifies a directory and prints the result.
 * @returns the exit status: 0 if no problem was found.
 * @throws VERIFY_RUNNING, DATA_DIR_UNUSABLE, or the error that prevents opening the directory.
 */
export async function verify(
  context: CliContext,
  parts: VerifyParts,
  request: VerifyRequest,
): Promise<number> {
  const dataDir = request.settings["data-dir"];
  try {
    if (context.disk.status(dataDir) === null)
      throw new StrongroomError("CONFIG_UNREADABLE", `${dataDir} does not exist`);
    return await verifyExisting(context, parts, request);
  } catch (error) {
    throw pathError(error, dataDir);
  }
}

async function verifyExisting(
  context: CliContext,
  parts: VerifyParts,
  { settings, texts, json }: VerifyRequest,
): Promise<number> {
  const dataDir = settings["data-dir"];
  const patterns = patternsOf(texts);
  const scan = texts.length === 0 ? null : scanDirectory(context.disk, dataDir, patterns);
  if (!json && scan !== null) printScan(context, scan);
  const result = await opened(context, parts, settings, texts);
  if (json) context.out(JSON.stringify({ ...result, scan }, null, 2));
  else printOpened(context, result);
  const damaged = (result?.damage.length ?? 0) > 0;
  const found = (scan?.findings.length ?? 0) > 0;
  if (damaged) context.err(new StrongroomError("VERIFY_DAMAGED").explain());
  if (found) context.err(new StrongroomError("VERIFY_PLAINTEXT").explain());
  return damaged || found ? 1 : 0;
}
