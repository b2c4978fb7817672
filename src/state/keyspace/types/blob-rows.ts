/**
 * The rows of a blob (`BlobView.rows`). They are stored and charged like the records of a stream,
 * but the blob has no tree before its first row, and its head outlives the last one.
 * @module
 */
import { typeBlob } from "../resident/resident.ts";
import type { OpenCollections } from "./open-collections.ts";
import { StoredStream } from "./stream.ts";

export class StoredBlobRows extends StoredStream {
  override readonly type: number = typeBlob;
  private readonly addTree: () => number;

  /** @param addTree - Gives the blob its tree, and returns its entry. */
  constructor(shared: OpenCollections, addTree: () => number) {
    super(shared);
    this.addTree = addTree;
  }

  override set(section: number, key: Uint8Array, value: Uint8Array): boolean {
    if (this.id === 0) this.open(this.keyspace, this.key, this.addTree(), this.nowMs);
    return super.set(section, key, value);
  }

  override dropsAll(): boolean {
    return false;
  }

  protected override endRemoval(): void {}
}
