/**
 * Distinguishes a single node's directory from a cluster member's. A single node keeps its log in
 * `log/`, whereas a member has no local log and its keyring file has a generation. Hazards: a
 * member would ignore writes that exist only in a local log, and a single node whose log was
 * deleted must not be mistaken for a member. The marker is therefore in the authenticated file. See
 * docs/formats/files.md.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { firstGeneration, type KeyringFileDocument } from "../control/document.ts";
import {
  enclosingDataDir,
  folders,
  holdsData,
  isStandby,
  keyringGroup,
} from "../replica/files/data-directory.ts";
import { manifestName } from "../storage/log/segments/format.ts";

/** A conversion creates the manifest last, and deletes it first. */
export function hasOwnLog(disk: Disk, dataDir: string): boolean {
  return disk.status(`${keyringGroup(dataDir).log}/${manifestName}`) !== null;
}

export function isMember(disk: Disk, dataDir: string, document: KeyringFileDocument): boolean {
  return document.generation >= firstGeneration && !hasOwnLog(disk, dataDir);
}

/** Checked when starting as a single node. @throws DATA_DIR_OF_MEMBER. */
export function refuseMember(disk: Disk, dataDir: string, document: KeyringFileDocument): void {
  if (isMember(disk, dataDir, document)) throw new StrongroomError("DATA_DIR_OF_MEMBER", dataDir);
}

/** Checked when starting as a cluster member. @throws DATA_DIR_OF_SINGLE_NODE. */
export function refuseOwnLog(disk: Disk, dataDir: string): void {
  if (disk.list(keyringGroup(dataDir).log).length > 0)
    throw new StrongroomError("DATA_DIR_OF_SINGLE_NODE", dataDir);
}

/**
 * The outer database might delete the new one as a leftover, or no longer start. A database that is
 * already there must still open.
 * @throws DATA_DIR_NESTED.
 */
export function refuseNested(disk: Disk, dataDir: string): void {
  const outer = enclosingDataDir(disk, dataDir);
  if (outer !== null && !holdsData(disk, dataDir))
    throw new StrongroomError("DATA_DIR_NESTED", `${dataDir} is in ${outer}`);
}

/** @throws RESTORE_UNFINISHED, STANDBY_NOT_PROMOTED. */
export function refuseUnfinished(disk: Disk, dataDir: string): void {
  if (isStandby(disk, dataDir)) throw new StrongroomError("STANDBY_NOT_PROMOTED", dataDir);
  if (disk.status(`${dataDir}/${folders.restoring}`) !== null)
    throw new StrongroomError("RESTORE_UNFINISHED", dataDir);
}

/**
 * For commands that read a stopped node.
 * @throws DATA_DIR_EMPTY, DATA_DIR_INCOMPLETE, RESTORE_UNFINISHED.
 */
export function requireData(disk: Disk, dataDir: string): void {
  refuseUnfinished(disk, dataDir);
  if (!holdsData(disk, dataDir)) throw new StrongroomError("DATA_DIR_EMPTY", dataDir);
  if (disk.status(`${dataDir}/${folders.incoming}`) !== null)
    throw new StrongroomError("DATA_DIR_INCOMPLETE", dataDir);
}
