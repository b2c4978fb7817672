/**
 * Recovers the durable state of the previous process. It only reads: leftovers of a crash are
 * listed, and deleted once the node has decided to start.
 *
 * Only the open segment may end early. Any other file that is missing, changed, foreign or not
 * explained by the manifest causes a coded error.
 * @module
 */

import { detachBuffer, equalBytes } from "../../../../base/bytes.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import { hintBytesFor } from "../../../../base/memory-budget.ts";
import type { Disk } from "../../../../base/ports.ts";
import { blockBytes } from "../../../../formats/files/framing.ts";
import { type Commit, emptyCommit } from "../../store.ts";
import { manifestName, parseName, segmentPath } from "../format/file-names.ts";
import { macBytes } from "../format/header.ts";
import { type HintEntries, toDecodedHint } from "../format/hint.ts";
import { type ManifestSegment, type ManifestState, readState } from "../format/manifest.ts";
import { type LoadedSegment, type Segment, StoreState } from "../state/store-state.ts";
import { openingError, reading } from "../worker/read-errors.ts";
import { runSteps } from "../worker/segment-scan.ts";
import { estimateKeys } from "./estimate-keys.ts";
import { readHint, readSegment, readSegmentHeader, type StoreFiles } from "./segment-files.ts";

export interface RecoveryInput extends StoreFiles {
  /** Refuse unencrypted data, because encryption was enabled before the first record. */
  readonly requireSealed: boolean;
  /** Encryption was enabled later: require a manifest that was written after that cutover. */
  readonly requireCutover?: boolean;
  /** Memory of the machine or container. */
  readonly memoryBytes?: number;
}

interface LoadProgress {
  done: number;
  total: number;
}

export interface Tail {
  readonly segment: Segment;
  /** Entries for its hint. */
  readonly entries: HintEntries;
  /** File offset of the last run, the only one that may not be durable. */
  readonly lastRun: number;
}

export interface Recovered {
  readonly storeState: StoreState;
  readonly manifest: ManifestState;
  /** Key that signed the manifest; 0 if it is unsigned. */
  readonly manifestKeyId: number;
  readonly fresh: boolean;
  readonly durable: Commit;
  readonly durableMac: Buffer;
  /** The segment that was open, or null. */
  readonly tail: Tail | null;
  /** Files left by a crash that nothing refers to. */
  readonly leftovers: readonly string[];
  /** Closed segments that had to be read because their hint was missing or corrupted. */
  readonly withoutHint: readonly Segment[];
}

/** Opening a segment and its hint counts as much work as this many records. */
const segmentUnits = 256;

const emptyState: ManifestState = {
  generation: 0,
  nextNumber: 1,
  clearBelow: 0,
  commit: emptyCommit,
  commitMac: Buffer.alloc(macBytes),
  pending: [],
  retired: [],
  segments: [],
  wrapped: new Map(),
};

/** Does not modify the disk. @throws STORE_*, FILE_*, FORMAT_*, CRYPTO_KEY_UNKNOWN. */
export function recover(input: RecoveryInput): Recovered {
  return runSteps(recoverInSteps(input, { done: 0, total: 0 }));
}

/**
 * Like `recover`, but yields the records or bytes that each step has handled.
 * @param progress - Receives the bytes of the segments that have been read, and of all of them.
 */
export function* recoverInSteps(
  input: RecoveryInput,
  progress: LoadProgress,
): Generator<number, Recovered> {
  const { primitives, keys, disk, directory, place } = input;
  const readManifest = () => readState(primitives, keys, disk, directory, place);
  const read = reading(`${directory}/${manifestName}`, readManifest, openingError);
  const manifest = read?.state ?? emptyState;
  const manifestKeyId = read?.keyId ?? 0;
  const signed = input.requireSealed || input.requireCutover === true;
  if (signed && read !== null && manifestKeyId === 0)
    throw new StrongroomError("STORE_CLEAR_REFUSED", `${directory}/${manifestName} has no MAC`);
  if (input.requireCutover === true)
    requireCutoverKnown(directory, read === null ? null : manifest);
  const leftovers = checkFiles(input, manifest, read === null);
  const loaded = yield* new Recovery(input, manifest).run(progress);
  return { ...loaded, manifest, manifestKeyId, fresh: read === null, leftovers };
}

/**
 * Requires a manifest from after the cutover. Such a manifest has a MAC and lists all unencrypted
 * segments, so an attacker cannot add one.
 */
function requireCutoverKnown(directory: string, manifest: ManifestState | null): void {
  const path = `${directory}/${manifestName}`;
  if (manifest === null) throw new StrongroomError("STORE_MANIFEST_MISSING", path);
  if (manifest.clearBelow === 0)
    throw new StrongroomError(
      "STORE_CLEAR_REFUSED",
      `${path} predates the encryption of the store`,
    );
}

/** @returns The paths of leftover files. @throws STORE_FILE_UNKNOWN, STORE_MANIFEST_MISSING. */
function checkFiles(input: RecoveryInput, manifest: ManifestState, fresh: boolean): string[] {
  const { disk, directory } = input;
  const listed = new Set(manifest.segments.map((segment) => segment.number));
  const leaving = new Set([...manifest.pending, ...manifest.retired]);
  const leftovers: string[] = [];
  for (const name of disk.list(directory)) {
    const path = `${directory}/${name}`;
    const file = parseName(name);
    if (file.kind === "manifest") continue;
    if (file.kind === "temporary") {
      leftovers.push(path);
      continue;
    }
    const explained =
      file.kind !== "unknown" && (listed.has(file.number) || leaving.has(file.number));
    if (!explained && !isUnborn(disk, path, file, manifest.nextNumber))
      throw new StrongroomError(fresh ? "STORE_MANIFEST_MISSING" : "STORE_FILE_UNKNOWN", path);
    if (file.kind === "unknown" || !listed.has(file.number)) leftovers.push(path);
  }
  return leftovers;
}

/**
 * Returns true for a segment that was created just before a crash: its number is unused and it has
 * no frames.
 */
function isUnborn(
  disk: Disk,
  path: string,
  file: ReturnType<typeof parseName>,
  nextNumber: number,
): boolean {
  if (file.kind !== "segment" || file.number < nextNumber) return false;
  return (disk.status(path)?.bytes ?? 0) <= blockBytes;
}

class Recovery {
  private readonly input: RecoveryInput;
  private readonly manifest: ManifestState;
  private readonly storeState = new StoreState(true);
  private readonly withoutHint: Segment[] = [];
  /** Segments that have been read but not yet added to the index. */
  private readonly waiting: LoadedSegment[] = [];
  private waitingBytes = 0;
  private durable: Commit;
  private durableMac: Buffer;
  private tail: Tail | null = null;

  constructor(input: RecoveryInput, manifest: ManifestState) {
    this.input = input;
    this.manifest = manifest;
    this.durable = manifest.commit;
    this.durableMac = manifest.commitMac;
  }

  *run(progress: LoadProgress) {
    const { segments } = this.manifest;
    progress.total = segments.reduce((sum, { length }) => sum + length, 0);
    this.storeState.index.shards.reserve(yield* estimateKeys(this.input, segments));
    for (const listed of segments) {
      try {
        yield* this.segment(listed);
      } catch (cause) {
        throw openingError(segmentPath(this.input.directory, listed.number), cause);
      }
      progress.done += listed.length;
      yield segmentUnits;
    }
    yield* this.load();
    yield* this.storeState.finishLoading();
    const { storeState, durable, durableMac, tail, withoutHint } = this;
    return { storeState, durable, durableMac, tail, withoutHint };
  }

  private segment(listed: ManifestSegment): Generator<number> {
    const { disk, directory } = this.input;
    const path = segmentPath(directory, listed.number);
    const status = disk.status(path);
    if (status === null) throw new StrongroomError("STORE_FILE_MISSING", path);
    if (status.kind !== "file") throw new StrongroomError("STORE_FILE_UNKNOWN", path);
    if (listed.closed && status.bytes !== listed.length)
      throw new StrongroomError(
        "STORE_DAMAGED",
        `${path} has ${status.bytes} bytes instead of ${listed.length}`,
      );
    const segment = this.header(listed, path);
    return listed.closed ? this.closed(segment) : this.open(segment);
  }

  private header(listed: ManifestSegment, path: string): Segment {
    const read = readSegmentHeader(this.input, listed.number, path);
    const { keyId, number } = read.header;
    if (keyId !== listed.keyId || !equalBytes(read.mac, listed.headerMac))
      throw new StrongroomError(
        "STORE_FOREIGN",
        `${path}: the manifest lists a different segment with this number`,
      );
    const { clearBelow } = this.manifest;
    const refused = this.input.requireSealed || (clearBelow !== 0 && number >= clearBelow);
    if (keyId === 0 && refused) throw new StrongroomError("STORE_CLEAR_REFUSED", path);
    return {
      header: read.header,
      headerMac: read.mac,
      path,
      closed: true,
      length: listed.length,
      lastMac: listed.lastMac,
      records: 0,
      recordBytes: 0,
      deadBytes: 0,
      deadRecords: 0,
      corruption: null,
      leaving: false,
    };
  }

  private *closed(segment: Segment): Generator<number> {
    let hint = readHint(this.input, segment);
    if (hint === null) {
      const { entries } = yield* readSegment(this.input, segment, segment);
      this.withoutHint.push(segment);
      hint = toDecodedHint(entries);
    }
    this.storeState.segments.set(segment.header.number, segment);
    this.waiting.push({ segment, hint });
    this.waitingBytes += hint.entries.length;
    const { memoryBytes = Number.POSITIVE_INFINITY } = this.input;
    if (this.waitingBytes >= hintBytesFor(memoryBytes)) yield* this.load();
  }

  /** Adds the waiting segments to the index. */
  private *load(): Generator<number> {
    const taken = this.waiting.splice(0);
    yield* this.storeState.load(taken);
    for (const { hint } of taken) detachBuffer(hint.entries);
    this.waitingBytes = 0;
  }

  /** Recovers the open segment. Its commit chain must contain the commit in the manifest. */
  private *open(segment: Segment): Generator<number> {
    const { commit, commitMac } = this.manifest;
    const { chainNumber, chainMac } = segment.header;
    let met = chainNumber === commit.number && equalBytes(chainMac, commitMac);
    const found = yield* readSegment(this.input, segment, null, (seen, mac) => {
      if (seen.number === commit.number && equalBytes(mac, commitMac)) met = true;
    });
    if (!met)
      throw new StrongroomError(
        "STORE_DAMAGED",
        `${segment.path}: commit ${commit.number} was durable, but is missing`,
      );
    segment.length = found.end;
    segment.lastMac = found.lastMac;
    if (found.last !== null) {
      this.durable = found.last;
      this.durableMac = found.lastMac;
    }
    this.storeState.segments.set(segment.header.number, segment);
    yield* this.storeState.load([{ segment, hint: toDecodedHint(found.entries) }]);
    this.tail = { segment, entries: found.entries, lastRun: found.lastRun };
  }
}
