/**
 * Repairs a recovered directory once the node has decided to start. The segment that was open is
 * truncated after its last commit. Its last run is written again, because its sync may have failed
 * or never happened. Then the segment is closed, missing hints are written and leftover files are
 * deleted.
 *
 * Until then nothing on disk has changed, so an aborted startup has no effect. The repair is
 * idempotent and may be repeated after a crash.
 * @module
 */

import { detachBuffer } from "../../../../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../../../../base/errors.ts";
import type { Disk } from "../../../../base/ports.ts";
import { isDiskFull } from "../../../../formats/files/batch-file.ts";
import { blockBytes, fileSeed } from "../../../../formats/files/framing.ts";
import { rewriteTail, TailChanged } from "../../../../formats/files/rewrite-tail.ts";
import { isSystemError } from "../../../../platform/disk/path-errors.ts";
import { hintPath } from "../format/file-names.ts";
import { encodeHint, type HintEntries } from "../format/hint.ts";
import { FileKeys } from "../format/segment-keys.ts";
import type { ManifestWriter, StoreKeysAndPaths } from "../state/manifest-writer.ts";
import type { Segment } from "../state/store-state.ts";
import { readFailureCodes } from "../worker/read-errors.ts";
import type { Recovered, Tail } from "./recover.ts";
import { readSegment } from "./segment-files.ts";

/**
 * Yields the bytes that each step has read.
 * @throws STORE_DISK_FULL, STORE_WRITE_FAILED; STORE_TAIL_CHANGED if the index refers to a run that
 *   is no longer intact, so that the store must be opened again.
 */
export function* finishRecovery(
  disk: Disk,
  input: StoreKeysAndPaths,
  manifestWriter: ManifestWriter,
  recovered: Recovered,
): Generator<number, void> {
  try {
    if (recovered.fresh) disk.makeDirectory(input.directory);
    yield* repairDirectory(disk, input, manifestWriter, recovered);
  } catch (cause) {
    if (isDiskFull(cause)) throw new StrongroomError("STORE_DISK_FULL", "", { cause });
    if (cause instanceof TailChanged)
      throw new StrongroomError("STORE_TAIL_CHANGED", cause.message, { cause });
    throw new StrongroomError("STORE_WRITE_FAILED", "at start", { cause });
  }
}

function* repairDirectory(
  disk: Disk,
  input: StoreKeysAndPaths,
  manifestWriter: ManifestWriter,
  recovered: Recovered,
): Generator<number, void> {
  const { storeState, tail, leftovers, manifest, durable, durableMac } = recovered;
  // An earlier attempt that failed because the disk was full may have deleted some of them.
  for (const path of leftovers) if (disk.status(path) !== null) disk.unlink(path);
  let changed = manifest.pending.length > 0 || manifest.retired.length > 0;
  for (const segment of recovered.withoutHint) yield* rebuildHint(disk, input, segment);
  let emptied: Segment | null = null;
  if (tail !== null) {
    changed = true;
    const { segment } = tail;
    if (segment.length === blockBytes) {
      emptied = segment;
      storeState.segments.delete(segment.header.number);
      manifestWriter.retired.add(segment.header.number);
    } else {
      FileKeys.of(input, segment.header).once((keys) => cut(disk, tail, keys));
      writeHint(disk, input, segment, tail.entries);
      segment.closed = true;
    }
  }
  const { keyId } = input.keys.signing();
  if (changed || recovered.manifestKeyId !== keyId) manifestWriter.writeNow(durable, durableMac);
  manifestWriter.signedBy = keyId;
  if (emptied !== null) {
    removeSegment(disk, input.directory, emptied);
    manifestWriter.retired.delete(emptied.header.number);
  }
  if (leftovers.length > 0) disk.syncDirectory(input.directory);
}

/**
 * Truncates the segment and makes its last run durable. Both must be durable before the manifest
 * records the length, because the log then drops the entries that the segment covers.
 */
function cut(disk: Disk, { segment, lastRun }: Tail, { outer }: FileKeys): void {
  const file = disk.open(segment.path, { mode: "write" });
  try {
    if (file.size() !== segment.length) file.truncate(segment.length);
    rewriteTail(file, fileSeed(segment.header.number), lastRun, segment.length, outer);
  } finally {
    file.close();
  }
}

function removeSegment(disk: Disk, directory: string, segment: Segment): void {
  if (disk.status(segment.path) !== null) disk.unlink(segment.path);
  const hint = hintPath(directory, segment.header.number);
  if (disk.status(hint) !== null) disk.unlink(hint);
  disk.syncDirectory(directory);
}

/** Reads the segment again, because keeping all entries would take as much memory as the index. */
function* rebuildHint(disk: Disk, input: StoreKeysAndPaths, segment: Segment): Generator<number> {
  let entries: HintEntries;
  try {
    ({ entries } = yield* readSegment({ ...input, disk }, segment, segment));
  } catch (error) {
    if (!isSystemError(error) && !isStrongroomError(error, ...readFailureCodes)) throw error;
    // A hint is optional, so writing goes on. Whoever needs the segment's records gets the error.
    return;
  }
  writeHint(disk, input, segment, entries);
  detachBuffer(entries.entries);
}

function writeHint(
  disk: Disk,
  input: StoreKeysAndPaths,
  segment: Segment,
  entries: HintEntries,
): void {
  const { keyId, number } = segment.header;
  const identity = { keyId, number, length: segment.length, lastMac: segment.lastMac };
  const data = FileKeys.of(input, segment.header).once((keys) =>
    encodeHint(identity, entries, keys),
  );
  disk.replaceFile(hintPath(input.directory, number), data);
  detachBuffer(data);
}
