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
import type { Disk } from "../../../../base/ports.ts";
import { blockBytes } from "../../../../formats/files/framing.ts";
import { type Commit, emptyCommit } from "../../store.ts";
import { hintPath, manifestName, parseName, segmentPath } from "../format/file-names.ts";
import { macBytes } from "../format/header.ts";
import { type HintEntries, hintEntryBytes, toDecodedHint } from "../format/hint.ts";
import { type ManifestSegment, type ManifestState, readState } from "../format/manifest.ts";
import { withSegmentMac } from "../format/segment-keys.ts";
import { type LoadedSegment, type Segment, StoreState } from "../state/store-state.ts";
import { type ScanResult, scanSegment, scanTarget } from "../worker/segment-scan.ts";
import { readHint, readSegmentHeader, type StoreFiles } from "./segment-files.ts";

export interface RecoveryInput extends StoreFiles {
  /** Refuse unencrypted data, because encryption was enabled before the first record. */
  readonly requireSealed: boolean;
  /** Encryption was enabled later: require a manifest that was written after that cutover. */
  readonly requireCutover?: boolean;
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
  readonly withoutHint: ReadonlyMap<Segment, HintEntries>;
}

/**
 * Limit on the memory that is reserved based on the size of the hints, which have not been verified
 * at that point.
 */
const reservedKeysMax = 8_000_000;
/** Hints are added to the index in batches of at least this many bytes. */
const togetherBytes = 32 << 20;

const emptyState: ManifestState = {
  generation: 0,
  nextNumber: 1,
  clearBelow: 0,
  commit: emptyCommit,
  commitMac: Buffer.alloc(macBytes),
  pending: [],
  retired: [],
  segments: [],
};

/** Does not modify the disk. @throws STORE_*, FILE_*, FORMAT_*, CRYPTO_KEY_UNKNOWN. */
export function recover(input: RecoveryInput): Recovered {
  const { primitives, keys, disk, directory, place } = input;
  const read = readState(primitives, keys, disk, directory, place);
  const manifest = read?.state ?? emptyState;
  const manifestKeyId = read?.keyId ?? 0;
  const signed = input.requireSealed || input.requireCutover === true;
  if (signed && read !== null && manifestKeyId === 0)
    throw new StrongroomError("STORE_CLEAR_REFUSED", `${directory}/${manifestName} has no MAC`);
  if (input.requireCutover === true)
    requireCutoverKnown(directory, read === null ? null : manifest);
  const leftovers = checkFiles(input, manifest, read === null);
  return new Recovery(input, manifest).finish(manifestKeyId, read === null, leftovers);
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
  private readonly withoutHint = new Map<Segment, HintEntries>();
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

  finish(manifestKeyId: number, fresh: boolean, leftovers: string[]): Recovered {
    this.storeState.index.shards.reserve(this.hintedRecords());
    for (const listed of this.manifest.segments) this.segment(listed);
    this.load();
    this.storeState.finishLoading();
    const { storeState, manifest, durable, durableMac, tail, withoutHint } = this;
    return {
      storeState,
      manifest,
      manifestKeyId,
      fresh,
      durable,
      durableMac,
      tail,
      leftovers,
      withoutHint,
    };
  }

  /** Estimates the number of records in the hints from their file sizes. */
  private hintedRecords(): number {
    const { disk, directory } = this.input;
    let bytes = 0;
    for (const { number } of this.manifest.segments)
      bytes += disk.status(hintPath(directory, number))?.bytes ?? 0;
    return Math.min(bytes / hintEntryBytes, reservedKeysMax);
  }

  private segment(listed: ManifestSegment): void {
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
    if (listed.closed) this.closed(segment);
    else this.open(segment);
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
      corruption: null,
      leaving: false,
    };
  }

  private closed(segment: Segment): void {
    let hint = readHint(this.input, segment);
    if (hint === null) {
      const { length, lastMac } = segment;
      const { entries } = this.scan(segment, { length, lastMac });
      this.withoutHint.set(segment, entries);
      hint = toDecodedHint(entries);
    }
    this.storeState.segments.set(segment.header.number, segment);
    this.waiting.push({ segment, hint });
    this.waitingBytes += hint.entries.length;
    if (this.waitingBytes >= togetherBytes) this.load();
  }

  /** Adds the waiting segments to the index. */
  private load(): void {
    const taken = this.waiting.splice(0);
    this.storeState.load(taken);
    // Entries collected by a scan are still needed to write the hint.
    for (const { segment, hint } of taken)
      if (!this.withoutHint.has(segment)) detachBuffer(hint.entries);
    this.waitingBytes = 0;
  }

  private scan(
    segment: Segment,
    closed: { length: number; lastMac: Buffer } | null,
    seen: (commit: Commit, mac: Buffer) => void = () => {},
  ): ScanResult {
    const { disk, primitives, keys } = this.input;
    const target = scanTarget(segment.header, segment.path, closed);
    return withSegmentMac(primitives, keys, segment.header, (mac) =>
      scanSegment(disk, target, mac, { commit: seen }),
    );
  }

  /** Recovers the open segment. Its commit chain must contain the commit in the manifest. */
  private open(segment: Segment): void {
    const { commit, commitMac } = this.manifest;
    const { chainNumber, chainMac } = segment.header;
    let met = chainNumber === commit.number && equalBytes(chainMac, commitMac);
    const found = this.scan(segment, null, (seen, mac) => {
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
    this.storeState.load([{ segment, hint: toDecodedHint(found.entries) }]);
    this.tail = { segment, entries: found.entries, lastRun: found.lastRun };
  }
}
