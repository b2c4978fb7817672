/**
 * The view of a blob in a dry run. Instead of a change, it loads the chunk and charges the budget.
 * @module
 */
import { price } from "../budget.ts";
import type { BlobView, PieceVisitor, StreamView } from "../collections.ts";
import { blobChunkAt, blobChunkBytes, blobChunkCost } from "../pages/blob-root.ts";
import type { StoredBlob } from "../types/blob.ts";
import { type DryRunKey, DryRunStream } from "./views.ts";

export class DryRunBlob implements BlobView {
  private readonly view: StoredBlob;
  private readonly key: DryRunKey;
  /** Includes the growth by this command. */
  length: number;

  constructor(view: StoredBlob, key: DryRunKey) {
    this.view = view;
    this.key = key;
    this.length = view.length;
  }

  /** See `DryRunChanges.heads`. */
  private get written(): { kind: number; head: Buffer } | undefined {
    return this.key.changes.heads.get(this.key.name);
  }
  get kind(): number {
    return (this.written ?? this.view).kind;
  }
  get head(): Buffer {
    return (this.written ?? this.view).head;
  }
  get rows(): StreamView {
    return new DryRunStream(this.view.rows, this.key);
  }
  byteAt(offset: number): number {
    return this.view.byteAt(offset);
  }
  visit(from: number, to: number, visitor: PieceVisitor): void {
    this.view.visit(from, to, visitor);
  }
  beginRepeatable(): void {}
  endRepeatable(): void {}

  setHead(kind: number, head: Buffer, length: number): void {
    const { key, view } = this;
    if (key.changes.replaces) return;
    key.rewrite();
    key.budget.charge(price.change + head.length * price.copiedByte);
    if (length === 0) {
      const growth = head.length - this.head.length;
      key.changes.heads.set(key.name, { kind, head: Buffer.from(head) });
      key.changes.grows ||= growth > 0;
      key.budget.change(Math.max(0, growth));
      key.budget.check();
      return;
    }
    // Pending writes may make this one extend the body, and new chunks go after the last one.
    key.budget.charge(price.search);
    view.isStored(Math.max(0, view.length - 1));
    this.length = length;
  }

  setBits(offset: number): void {
    this.touch(offset);
  }

  write(offset: number, bytes: Buffer): void {
    for (let at = blobChunkAt(offset); at < offset + bytes.length; at += blobChunkBytes)
      this.touch(at);
  }

  private touch(offset: number): void {
    const { name, budget, changes } = this.key;
    if (changes.replaces) return;
    this.key.rewrite();
    budget.charge(price.change);
    this.view.byteAt(offset);
    const chunks = changes.chunksOf(name);
    if (this.length <= blobChunkBytes || chunks.has(blobChunkAt(offset))) return;
    chunks.add(blobChunkAt(offset));
    budget.change(blobChunkCost);
    if (this.view.length <= blobChunkBytes || !this.view.isStored(offset)) {
      changes.grows = true;
      changes.growing(name).bytes += blobChunkCost;
    }
    budget.check();
  }
}
