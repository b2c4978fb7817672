/**
 * Holds the manifest's contents and writes it. Each change writes a complete new manifest, which
 * must be durable before anything relies on it. Changes run one at a time.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import type { Disk } from "../../../../base/ports.ts";
import { sameWrappedKeys, type WrappedKey } from "../../../../formats/codec/wrapped-keys.ts";
import type { SealedPlace } from "../../../../formats/sealed/place.ts";
import type { Primitives } from "../../../../platform/crypto/primitives.ts";
import type { Commit, StorageKeys } from "../../store.ts";
import { hintPath, manifestPath, segmentPath } from "../format/file-names.ts";
import {
  encodeManifestState,
  type ManifestSegment,
  type ManifestState,
} from "../format/manifest.ts";
import { errorOf, type JobExecutor } from "../worker/jobs.ts";
import type { Segment, StoreState } from "./store-state.ts";

export interface StoreKeysAndPaths {
  readonly directory: string;
  readonly place: SealedPlace;
  readonly primitives: Primitives;
  readonly keys: StorageKeys;
}

/** An unencrypted segment was started before the encryption cutover and finished after it. */
export class StaleClearSegment extends Error {}

export class ManifestWriter {
  nextNumber: number;
  plaintextBelow: number;
  readonly pending = new Set<number>();
  readonly retired = new Set<number>();
  /** Key that signed the manifest on disk; -1 until this process has written or checked it. */
  signedBy = -1;
  /** The wrapped keys in the manifest on disk. */
  private wrapped: ManifestState["wrapped"];
  private generation: number;
  private readonly input: StoreKeysAndPaths & { readonly disk: Disk };
  private readonly storeState: StoreState;
  private queue: Promise<unknown> = Promise.resolve();
  /** Segments that a durable manifest lists as retired. Their files are not needed at startup. */
  private readonly doomed = new Set<number>();
  private removing: Promise<void> | null = null;

  constructor(input: ManifestWriter["input"], storeState: StoreState, state: ManifestState) {
    this.input = input;
    this.storeState = storeState;
    this.generation = state.generation;
    this.wrapped = state.wrapped;
    this.nextNumber = state.nextNumber;
    this.plaintextBelow = state.clearBelow;
  }

  /** Returns a segment number that was never used. */
  takeNumber(): number {
    return this.nextNumber++;
  }

  /** @throws StaleClearSegment if the segment is unencrypted but must not be. */
  admit(segment: Segment): void {
    if (segment.header.keyId === 0 && this.plaintextBelow !== 0) throw new StaleClearSegment();
  }

  /** Until the log has been replayed, the store may use a key that the keyring lacks. */
  private copiesOf(keyId: number): readonly WrappedKey[] {
    const current = this.input.keys.wrapped(keyId);
    const copies = current.length > 0 ? current : this.wrapped.get(keyId);
    assert(copies !== undefined, "the key of an opaque segment has no wrapped copy");
    return copies;
  }

  private currentWrapped(): ManifestState["wrapped"] {
    const ids = new Set<number>();
    for (const { header, leaving } of this.storeState.segments.values())
      if (header.opaque && !leaving) ids.add(header.keyId);
    return new Map([...ids].sort((one, other) => one - other).map((id) => [id, this.copiesOf(id)]));
  }

  /** True if a key has been rewrapped since the manifest was written. */
  get hasOutdatedKeys(): boolean {
    return this.wrapped
      .entries()
      .some(([id, copies]) => !sameWrappedKeys(copies, this.copiesOf(id)));
  }

  /** Encodes the manifest from the current state. @param commit - Must be durable. */
  private encode(commit: Commit, commitMac: Buffer, wrapped: ManifestState["wrapped"]): Buffer {
    const { primitives, keys, place } = this.input;
    const { keyId, sealed } = keys.signing();
    if (sealed && this.plaintextBelow === 0) this.plaintextBelow = this.nextNumber;
    const all = [...this.storeState.segments.values()];
    const segments = all.filter((segment) => !segment.leaving).map(listing);
    segments.sort((one, other) => one.number - other.number);
    return encodeManifestState(primitives, keys, keyId, place, {
      generation: ++this.generation,
      nextNumber: this.nextNumber,
      clearBelow: this.plaintextBelow,
      commit,
      commitMac,
      pending: [...this.pending],
      retired: [...this.retired],
      segments,
      wrapped,
    });
  }

  get path(): string {
    return manifestPath(this.input.directory);
  }

  /** Runs `change` after all earlier changes. */
  exclusive<T>(change: () => Promise<T>): Promise<T> {
    const result = this.queue.then(change);
    this.queue = result.catch(() => {});
    return result;
  }

  /**
   * Writes the manifest durably, then deletes the files of retired segments. Call only inside
   * `exclusive`.
   * @throws STORE_DISK_FULL, STORE_WRITE_FAILED. The disk then holds either the old or the new
   *   manifest, complete.
   */
  async write(executor: JobExecutor, commit: Commit, commitMac: Buffer): Promise<void> {
    const { keyId } = this.input.keys.signing();
    const retired = [...this.retired];
    const wrapped = this.currentWrapped();
    const data = this.encode(commit, commitMac, wrapped);
    const outcome = await executor.run({ type: "replace", path: this.path, data });
    if (!outcome.ok) throw errorOf(outcome);
    this.signedBy = keyId;
    this.wrapped = wrapped;
    for (const number of retired) this.doomed.add(number);
    void this.removeRetired(executor);
  }

  /** Writes the manifest durably on this thread, during recovery. @throws Node's errors. */
  writeNow(commit: Commit, commitMac: Buffer): void {
    const wrapped = this.currentWrapped();
    this.input.disk.replaceFile(this.path, this.encode(commit, commitMac, wrapped));
    this.wrapped = wrapped;
  }

  /**
   * Deletes the files of retired segments in the background. If that fails, the segment stays
   * retired, and the next manifest write or startup retries. Never rejects.
   */
  removeRetired(executor: JobExecutor): Promise<void> {
    this.removing ??= this.removeAll(executor)
      .catch(() => {})
      .finally(() => {
        this.removing = null;
      });
    return this.removing;
  }

  /** Resolves when no deletion is running. */
  async removed(): Promise<void> {
    await this.removing;
  }

  private async removeAll(executor: JobExecutor): Promise<void> {
    for (let numbers = this.removable(); numbers.length > 0; numbers = this.removable()) {
      const { directory, disk } = this.input;
      for (const number of numbers) {
        const path = segmentPath(directory, number);
        if (disk.status(path) !== null) await disk.unlinkInPieces(path);
      }
      // A failed hint write may have left its temporary file behind.
      const hints = numbers.map((number) => hintPath(directory, number));
      const paths = hints.flatMap((path) => [path, `${path}.tmp`]);
      const outcome = await executor.run({ type: "remove", directory, paths });
      if (!outcome.ok) return;
      for (const number of numbers) {
        this.retired.delete(number);
        this.doomed.delete(number);
      }
    }
  }

  private removable(): number[] {
    const { doomed, retired, storeState } = this;
    return [...doomed].filter((number) => retired.has(number) && !storeState.segments.has(number));
  }
}

function listing(segment: Segment): ManifestSegment {
  const { number, keyId, chainMac } = segment.header;
  return {
    number,
    closed: segment.closed,
    keyId,
    length: segment.closed ? segment.length : 0,
    lastMac: segment.closed ? segment.lastMac : chainMac,
    headerMac: segment.headerMac,
  };
}
