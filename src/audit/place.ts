/**
 * Determines the path of the audit log. It must be outside the data directory: otherwise an
 * attacker who can write there could delete the log, and copies of the data would include it.
 * @module
 */
import { dirname, join } from "node:path";
import { StrongroomError } from "../base/errors.ts";
import type { Disk, Volumes } from "../base/ports.ts";
import { lastLineOf } from "./chain.ts";
import { AuditLog, type AuditLogOptions } from "./log.ts";
import type { Volume } from "./volume.ts";

/** The value of --audit-log that disables the audit log. */
const off = "off";
const fileName = "audit.jsonl";

interface AuditPlace {
  readonly dataDir: string;
  /** Empty if there is no state directory. */
  readonly stateDir: string;
  /** The configured path. Defaults to a file in the state directory. */
  readonly file: string | undefined;
}

interface OpeningOptions extends Omit<AuditLogOptions, "path" | "volume"> {
  /** Only for the start. */
  readonly disk: Disk;
  readonly volumes: Pick<Volumes, "locate">;
  volumeAt(path: string): Volume;
}

/** @param file - Path from the settings. */
export function auditPathOf(stateDir: string, file: string | undefined): string {
  return file ?? join(stateDir, fileName);
}

/** The error names the setting that solves the problem. */
function unusable({ file }: AuditPlace, why: string, cause?: unknown): StrongroomError {
  const code = file === undefined ? "STATE_DIR_UNUSABLE" : "AUDIT_LOG_UNUSABLE";
  return new StrongroomError(code, why, { cause });
}

const lineStart = '{"time":"';
const sampleBytes = 4096;

/**
 * True for a file that appended lines would corrupt, such as a key under another name. A crash can
 * leave zeros or part of a line in a log, so those do not count.
 */
function holdsOtherData(disk: Disk, path: string, bytes: number): boolean {
  const sample = Buffer.alloc(Math.min(bytes, sampleBytes));
  try {
    const file = disk.open(path, { mode: "read" });
    try {
      file.read(sample, 0);
    } finally {
      file.close();
    }
  } catch (error) {
    // The node may have no other access to its log than to append.
    if ((error as NodeJS.ErrnoException).code === "EACCES") return false;
    throw error;
  }
  const text = sample.toString("latin1").replaceAll("\0", "").trim();
  return (
    !text.includes(lineStart) && !lineStart.startsWith(text) && lastLineOf(disk, path) === null
  );
}

/**
 * Opens the audit log of a node.
 * @returns null if it is off.
 * @throws AUDIT_LOG_UNUSABLE, STATE_DIR_UNUSABLE, VOLUME_STALLED.
 */
export async function openAuditLog(
  { disk, volumes, volumeAt, ...options }: OpeningOptions,
  place: AuditPlace,
): Promise<AuditLog | null> {
  const { dataDir, stateDir, file } = place;
  if (file === off) return null;
  if (file === undefined && stateDir === "") throw unusable(place, "no home directory");
  const given = auditPathOf(stateDir, file);
  try {
    // The blocking calls below follow only if the volume has just responded.
    const { path } = await volumes.locate(given);
    if (`${path}/`.startsWith(join(disk.realPath(dataDir), "/")))
      throw unusable(place, `${given} is in the data directory`);
    disk.makeDirectory(dirname(path));
    const found = disk.status(path);
    if (found !== null && found.kind !== "file")
      throw unusable(place, `${given} is not a regular file`);
    if (file !== undefined && found !== null && holdsOtherData(disk, path, found.bytes))
      throw unusable(place, `${given} holds other data, which the log would corrupt`);
    const log = new AuditLog({ ...options, path, volume: volumeAt(path) });
    await log.open().catch(async (error) => {
      await log.close();
      throw error;
    });
    return log;
  } catch (cause) {
    if (cause instanceof StrongroomError) throw cause;
    throw unusable(place, `${given}: ${(cause as NodeJS.ErrnoException).code}`, cause);
  }
}
