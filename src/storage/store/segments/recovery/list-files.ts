/**
 * Lists the files of a store's directory with the key id from each file's own header. The list does
 * not depend on the state of this process, so it is independent evidence of which keys are in use.
 * Reads headers only and changes nothing. Format: docs/formats/files.md.
 * @module
 */
import { isStrongroomError } from "../../../../base/errors.ts";
import type { Disk, Scheduler } from "../../../../base/ports.ts";
import { decodeFileHeader, readHeaderBlock } from "../../../../formats/files/header.ts";
import {
  type FileName,
  hintPath,
  manifestPath,
  parseName,
  segmentKind,
  segmentPath,
} from "../format/file-names.ts";
import type { StoreState } from "../state/store-state.ts";

export interface StoreFile {
  readonly name: string;
  readonly kind: FileName["kind"];
  /** Segment number, or 0. */
  readonly number: number;
  /** Key id in the header; 0 if the file is unencrypted, and null if it is unreadable. */
  readonly keyId: number | null;
  readonly bytes: number;
}

/** Offset of the key id in each kind of file. For segments: offset in the header's body. */
const keyIdAt = { segment: 23, hint: 9, manifest: 10 } as const;

/** Headers read per event loop tick. */
const readAtOnce = 8;
/** Segments linked per event loop tick. */
const linkedAtOnce = 64;

export async function listStoreFiles(
  disk: Disk,
  directory: string,
  scheduler: Scheduler,
): Promise<StoreFile[]> {
  const files: StoreFile[] = [];
  for (const [at, name] of disk.list(directory).sort().entries()) {
    if (at % readAtOnce === readAtOnce - 1) await scheduler.yieldNow();
    const path = `${directory}/${name}`;
    const { kind, number } = parseName(name);
    const status = disk.status(path);
    // The compactor may have deleted the file in the meantime.
    if (status === null) continue;
    files.push({ name, kind, number, keyId: keyOf(disk, path, kind), bytes: status.bytes });
  }
  return files;
}

function keyOf(disk: Disk, path: string, kind: FileName["kind"]): number | null {
  if (kind === "temporary" || kind === "unknown") return null;
  let block: Buffer;
  try {
    block = readHeaderBlock(disk, path);
    if (kind === "segment")
      return decodeFileHeader(segmentKind, block, path).readUInt32BE(keyIdAt.segment);
  } catch (error) {
    const gone = (error as { code?: unknown }).code === "ENOENT";
    if (!gone && !isStrongroomError(error)) throw error;
    return null;
  }
  const at = keyIdAt[kind];
  return block.length < at + 4 ? null : block.readUInt32BE(at);
}

/**
 * Hard-links the manifest, the segments that it lists, and their hints. All segments must be
 * closed, and the manifest must not change until this has finished.
 */
export async function linkStoreFiles(
  { disk, directory, scheduler }: { disk: Disk; directory: string; scheduler: Scheduler },
  { segments }: Pick<StoreState, "segments">,
  to: string,
): Promise<void> {
  disk.link(manifestPath(directory), manifestPath(to));
  const listed = [...segments.values()].filter(({ leaving }) => !leaving);
  for (const [at, { header }] of listed.entries()) {
    if (at % linkedAtOnce === linkedAtOnce - 1) await scheduler.yieldNow();
    const { number } = header;
    disk.link(segmentPath(directory, number), segmentPath(to, number));
    // A segment is readable without its hint, which may not be written yet.
    if (disk.status(hintPath(directory, number)) !== null)
      disk.link(hintPath(directory, number), hintPath(to, number));
  }
}
