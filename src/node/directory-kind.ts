/**
 * Tells the directory of a single node from that of a member of a cluster. A single node has its
 * log in `log/`. A member has none, and its keyring file has a generation. Hazards: a member would
 * ignore the writes that are only in a local log. And a single node whose log was deleted must not
 * pass for a member, so the mark is in the authenticated file. docs/formats/files.md.
 * @module
 */
import { StrongroomError } from "../base/errors.ts";
import type { Disk } from "../base/ports.ts";
import { firstGeneration, type KeyringFileDocument } from "../control/document.ts";
import { folders, holdsData, keyringGroup } from "../replica/api/data-directory.ts";
import { manifestName } from "../storage/log/segments/format.ts";

/** A conversion creates the manifest last, and deletes it first. */
export function hasOwnLog(disk: Disk, dataDir: string): boolean {
  return disk.status(`${keyringGroup(dataDir).log}/${manifestName}`) !== null;
}

export function isMember(disk: Disk, dataDir: string, document: KeyringFileDocument): boolean {
  return document.generation >= firstGeneration && !hasOwnLog(disk, dataDir);
}

/** For a start without a cluster. @throws DATA_DIR_OF_MEMBER. */
export function refuseMember(disk: Disk, dataDir: string, document: KeyringFileDocument): void {
  if (isMember(disk, dataDir, document)) throw new StrongroomError("DATA_DIR_OF_MEMBER", dataDir);
}

/** For a start in a cluster. @throws DATA_DIR_OF_SINGLE_NODE. */
export function refuseOwnLog(disk: Disk, dataDir: string): void {
  if (disk.list(keyringGroup(dataDir).log).length > 0)
    throw new StrongroomError("DATA_DIR_OF_SINGLE_NODE", dataDir);
}

/** @throws RESTORE_UNFINISHED. */
export function refuseUnfinished(disk: Disk, dataDir: string): void {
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
