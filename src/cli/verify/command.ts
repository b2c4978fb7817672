/**
 * `verify` checks all data of a directory and searches its files for plaintext. It changes nothing,
 * but holds the directory's lock while it reads. If a node is using the directory, that node checks
 * the data.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Disk } from "../../base/ports.ts";
import type { Kek } from "../../control/deks.ts";
import type { WithKeks } from "../../node/verify/directory.ts";
import type { VerifyResult } from "../../node/verify/findings.ts";
import { pathError } from "../../platform/disk/path-errors.ts";
import type { Settings } from "../../setup/resolve.ts";
import type { CliContext } from "../context.ts";
import { defaultKeyPath } from "../key-file.ts";
import { type PlaintextScan, patternsOf, scanDirectory } from "../scan.ts";
import { renderTable, renderVerdict } from "../table.ts";
import { verifyOnline } from "./online.ts";

export interface VerifyParts {
  /** Decrypts every record and log entry. The caller holds the lock. */
  verifyDirectory(
    settings: Settings,
    keks: readonly string[],
    disk: Disk,
    first: WithKeks | null,
  ): Promise<VerifyResult>;
  /** Locks a data directory. Returns null if a node is using it. */
  lockDirectory(dataDir: string, disk: Disk): { release(): void } | null;
  /** A disk that does not follow links below the directory. @throws VERIFY_UNSAFE_FILE. */
  untrustedDisk(dataDir: string): Disk & Disposable;
}

interface VerifyRequest {
  readonly settings: Settings;
  readonly texts: readonly string[];
  readonly json: boolean;
  /** True if the operator trusts the symbolic links in the directory. */
  readonly followsLinks: boolean;
  /** The KEKs from the command line, excluding those in a node's configuration. */
  readonly namedKeks?: readonly string[] | undefined;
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

/** Also false if the path is not readable. */
function isThere(disk: Disk, path: string): boolean {
  try {
    return disk.status(path) !== null;
  } catch {
    return false;
  }
}

/** @returns the error of a KEK that cannot be loaded, or null. */
async function loadKeks(specs: readonly string[], use: WithKeks | null): Promise<Error | null> {
  const { openKeks } = await import("../../crypto/kek/kek-set.ts");
  const kekSet = await openKeks(specs).catch((error: Error) => error);
  if (kekSet instanceof Error) return kekSet;
  try {
    await use?.(kekSet.keks);
  } finally {
    kekSet.close();
  }
  return kekSet.broken.at(0)?.error ?? null;
}

async function opened(
  context: CliContext,
  parts: VerifyParts,
  { settings, namedKeks }: VerifyRequest,
  disk: Disk,
  search: WithKeks | null,
): Promise<VerifyResult> {
  const dataDir = settings["data-dir"];
  const lock = parts.lockDirectory(dataDir, disk);
  if (lock === null) {
    const specs = namedKeks ?? (search === null ? [] : keksOf(context, settings));
    const error = specs.length === 0 ? null : await loadKeks(specs, search);
    // A running node uses its own KEKs, so a mistyped one would go unnoticed.
    if (error !== null && namedKeks !== undefined) throw error;
    return await verifyOnline(context, settings);
  }
  try {
    return await parts.verifyDirectory(settings, keksOf(context, settings), disk, search);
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
  context.out(`not searched: ${scan.notSearched.join("; ")}`);
}

function printOpened(context: CliContext, result: VerifyResult): void {
  const counts = Object.entries(result.counts).map(([what, count]) => [what, count] as const);
  for (const line of renderTable(counts)) context.out(line);
  for (const { path, offset, problem } of result.corruption)
    context.out(`Damage ${path}${offset < 0 ? "" : ` at ${offset}`}: ${problem}`);
  context.out(renderVerdict(result.corruption.length));
}

/**
 * Verifies a directory and prints the result.
 * @returns the exit status, which is 0 if no problem was found.
 * @throws VERIFY_RUNNING, VERIFY_UNSAFE_FILE, DATA_DIR_UNUSABLE, or the error that prevents opening
 *   the directory.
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
  request: VerifyRequest,
): Promise<number> {
  const { settings, texts, json, followsLinks } = request;
  const dataDir = settings["data-dir"];
  const patterns = patternsOf(texts);
  using untrusted = followsLinks ? null : parts.untrustedDisk(dataDir);
  const disk = untrusted ?? context.disk;
  let scanning: Promise<PlaintextScan> | undefined;
  const scanWith = async (keks: readonly Kek[]): Promise<PlaintextScan> => {
    const { openOuterLayers } = await import("../../node/verify/outer-layers.ts");
    using layers = await openOuterLayers(disk, dataDir, keks);
    const scan = scanDirectory(disk, dataDir, patterns, layers);
    if (!json) printScan(context, scan);
    return scan;
  };
  const once: WithKeks = (keks) => {
    scanning ??= scanWith(keks);
    return scanning;
  };
  const search = texts.length === 0 ? null : once;
  // The files are searched even if no KEK is available, or the directory does not open.
  const result = await opened(context, parts, request, disk, search).finally(() => search?.([]));
  const scan = (await scanning) ?? null;
  const { corruption, ...rest } = result;
  if (json) context.out(JSON.stringify({ ...rest, damage: corruption, scan }, null, 2));
  else printOpened(context, result);
  const corrupted = result.corruption.length > 0;
  const found = (scan?.findings.length ?? 0) > 0;
  if (corrupted) context.err(new StrongroomError("VERIFY_DAMAGED").explain());
  if (found) context.err(new StrongroomError("VERIFY_PLAINTEXT").explain());
  return corrupted || found ? 1 : 0;
}
