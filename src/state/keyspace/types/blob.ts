/**
 * Blobs (pages/blob-root.ts). A command loads, and a flush writes, only the chunks that it uses.
 *
 * Hazard: the budget must be the same on every replica, so it is charged by the form of the body
 * and by the chunks that exist, never by the shape of the tree or by what is in memory.
 * @module
 */
import { assert } from "../../../base/assert.ts";
import { keyOverheadBytes, price } from "../budget.ts";
import type { BlobView, PieceVisitor } from "../collections.ts";
import {
  blobBytesMax,
  blobChunkAt,
  blobChunkBytes,
  blobChunkCost,
  bodyLengthOffset,
  headLengthOffset,
  headOffset,
  kindOffsetOf,
} from "../pages/blob-root.ts";
import { treeKind } from "../pages/kinds.ts";
import { treesForm } from "../pages/page/layout.ts";
import { editOverflow, openOverflow, overflowHeaderBytes } from "../pages/page/overflow.ts";
import type { ElementObserver } from "../pages/ports.ts";
import { flagsOffset, hasHeadFlag, secondTreeOffset } from "../pages/root.ts";
import { typeBlob } from "../resident/resident.ts";
import { StoredBlobRows } from "./blob-rows.ts";
import { CollectionView } from "./view.ts";

const none = Buffer.alloc(0);
const zeros = Buffer.alloc(blobChunkBytes);
const oneByte = Buffer.alloc(1);

const isZero = (bytes: Buffer): boolean =>
  zeros.compare(bytes, 0, bytes.length, 0, bytes.length) === 0;

export class StoredBlob extends CollectionView implements BlobView {
  readonly type = typeBlob;
  protected readonly newKind = treeKind.chunks;
  kind = 0;
  private bodyBytes = 0;
  private headBytes = 0;
  /** The offset of the head in the value of the key's record. */
  private headAt = 0;
  private hasTree = false;
  private rowView: StoredBlobRows | null = null;
  private areRowsOpen = false;

  override open(keyspace: number, key: Buffer, id: number, nowMs: number): void {
    super.open(keyspace, key, id, nowMs);
    this.kind = this.bodyBytes = this.headBytes = 0;
    this.hasTree = this.areRowsOpen = false;
    if (id === 0) return;
    const { entries } = this.resident;
    const buffer = entries.buffer(id);
    const start = entries.valueAt(id);
    const at = start + kindOffsetOf(buffer[start]);
    this.kind = buffer[at];
    this.hasTree = buffer[start] === treesForm;
    this.bodyBytes = buffer.readUInt32BE(at + bodyLengthOffset);
    this.headBytes = buffer.readUInt16BE(at + headLengthOffset);
    this.headAt = at + headOffset - start;
  }

  override get length(): number {
    return this.bodyBytes;
  }

  get rows(): StoredBlobRows {
    this.rowView ??= new StoredBlobRows(this.shared, () => this.addTree());
    // The tree of a long body holds its chunks, which are not rows.
    const id = this.hasTree && this.bodyBytes === 0 ? this.id : 0;
    if (!this.areRowsOpen) this.rowView.open(this.keyspace, this.key, id, this.nowMs);
    this.areRowsOpen = true;
    return this.rowView;
  }

  /** Gives a blob without a body the tree for its first row. @returns its entry. */
  private addTree(): number {
    assert(this.id !== 0 && this.bodyBytes === 0, "rows in an absent blob, or beside a body");
    const head = Buffer.from(this.head);
    this.resident.beforeUpdate(this.id);
    this.reshape(this.kind, head.length, 0, true);
    head.copy(this.head);
    return this.id;
  }

  get head(): Buffer {
    return this.id === 0 ? none : this.inRecord(this.headAt, this.headBytes);
  }

  private get shortBody(): Buffer {
    return this.id === 0 ? none : this.inRecord(this.headAt + this.headBytes, this.bodyBytes);
  }

  private inRecord(offset: number, bytes: number): Buffer {
    const { entries } = this.resident;
    const at = entries.valueAt(this.id) + offset;
    return entries.buffer(this.id).subarray(at, at + bytes);
  }

  /** The position of a short body's byte in the memory of the key's record. */
  private shortAt(offset: number): number {
    return this.resident.entries.valueAt(this.id) + this.headAt + this.headBytes + offset;
  }

  /** True if reading this byte needs no chunk, or one that exists. It loads only the leaf. */
  isStored(offset: number): boolean {
    if (offset >= this.bodyBytes) return false;
    return !this.hasTree || this.collection.tree.find(blobChunkAt(offset), none, 0, 0);
  }

  byteAt(offset: number): number {
    const { resident } = this;
    resident.budget.charge(price.search);
    if (offset >= this.bodyBytes) return 0;
    if (!this.hasTree) return resident.entries.buffer(this.id)[this.shortAt(offset)];
    const page = this.pageOf(offset);
    if (page === 0) return 0;
    const { store } = this.collection;
    openOverflow(store, page, blobChunkBytes);
    return store.buffer[store.start + overflowHeaderBytes + (offset % blobChunkBytes)];
  }

  /** The number of the page that holds this byte of a long body, or 0 if the chunk is absent. */
  private pageOf(offset: number): number {
    const { entries } = this.resident;
    const { chunkPages } = this.shared;
    const chunk = Math.floor(offset / blobChunkBytes);
    chunkPages.select(entries.buffer(this.id), entries.valueAt(this.id));
    const known = chunkPages.get(chunk);
    if (known !== 0 || !this.isStored(offset)) return known;
    const { page } = this.collection.tree.element.value;
    chunkPages.set(chunk, page);
    return page;
  }

  visit(from: number, to: number, visitor: PieceVisitor): void {
    const end = Math.min(to, this.bodyBytes);
    if (from >= end) return;
    const give = (chunk: Buffer, offset: number): unknown => {
      this.resident.budget.charge(price.visit + chunk.length * price.copiedByte);
      const piece = chunk.subarray(Math.max(0, from - offset), end - offset);
      return isZero(piece) || visitor(piece, Math.max(from, offset));
    };
    if (!this.hasTree) {
      give(this.shortBody, 0);
      return;
    }
    this.visiting(({ tree }) => {
      tree.find(blobChunkAt(from), none, 0, 0);
      tree.walk(
        tree.position,
        tree.count,
        ({ prefix, value }) =>
          prefix < end && give(value.buffer.subarray(value.start, value.end), prefix),
      );
    });
  }

  /** Null unless the key has chunks that a migration or a Redis replica follows. */
  private get observer(): ElementObserver | undefined {
    if (!this.hasTree || this.resident.changeObservers.ofElements.size === 0) return undefined;
    return this.collection.store.observer;
  }

  beginRepeatable(command: string, buffer: Buffer, start: number, end: number): void {
    if (this.id === 0) return;
    // This may be what makes an observer follow the key.
    this.resident.beforeUpdate(this.id);
    this.observer?.repeating?.(command, { buffer, start, end });
  }

  endRepeatable(): void {
    this.observer?.repeated?.();
  }

  setHead(kind: number, head: Buffer, length: number): void {
    assert(length >= this.bodyBytes && length <= blobBytesMax, "the length of a blob");
    if (this.id === 0) this.create();
    else this.resident.beforeUpdate(this.id);
    this.observer?.changingHead?.(kind, head, length);
    if (length !== this.bodyBytes || head.length !== this.headBytes || kind !== this.kind)
      this.reshape(kind, head.length, length);
    const { entries, budget } = this.resident;
    head.copy(entries.buffer(this.id), entries.valueAt(this.id) + this.headAt);
    budget.charge(price.change + head.length * price.copiedByte);
  }

  private create(): void {
    const { resident, keyspace, key } = this;
    const { owner } = this.shared;
    if (owner.listener !== null) owner.implied.createdCollection(keyspace, key, typeBlob);
    this.id = resident.replace(keyspace, key, 0, key.length, typeBlob, 0);
    resident.budget.change(keyOverheadBytes + key.length);
    resident.entries.setExpireAt(this.id, 0);
    owner.accesses.note(this.id, this.nowMs);
  }

  /** Gives the record the form for these lengths. It keeps the body, but not the head. */
  private reshape(kind: number, headBytes: number, bodyBytes: number, needsTree = false): void {
    const { id, resident } = this;
    const { entries } = resident;
    const body = this.hasTree ? none : Buffer.from(this.shortBody);
    const isLong = bodyBytes > blobChunkBytes || needsTree || this.hasTree;
    if (isLong && !this.hasTree) this.createTree();
    const kindAt = isLong ? secondTreeOffset : 1;
    resident.stretch(id, kindAt + headOffset + headBytes + (isLong ? 0 : bodyBytes));
    const record = this.inRecord(0, entries.valueLength(id));
    record.fill(0, isLong ? kindAt : 0);
    if (isLong) record[flagsOffset] |= hasHeadFlag;
    record[kindAt] = kind;
    record.writeUInt32BE(bodyBytes, kindAt + bodyLengthOffset);
    record.writeUInt16BE(headBytes, kindAt + headLengthOffset);
    this.kind = kind;
    this.hasTree = isLong;
    this.bodyBytes = bodyBytes;
    this.headBytes = headBytes;
    this.headAt = kindAt + headOffset;
    if (body.length > 0) this.write(0, body);
  }

  private createTree(): void {
    const { id } = this;
    // The entry has no tree that could be opened.
    this.id = 0;
    const { collection } = this;
    this.id = id;
    collection.createTrees(this.keyspace, id, [this.newKind]);
    this.resident.pages.setWhole(id);
  }

  setBits(offset: number, mask: number): void {
    const old = this.byteAt(offset);
    if ((old & mask) === mask) return;
    oneByte[0] = old | mask;
    this.write(offset, oneByte);
  }

  write(offset: number, bytes: Buffer): void {
    const { resident, id } = this;
    const end = offset + bytes.length;
    assert(id !== 0 && end <= this.bodyBytes, "a write beyond the body of a blob");
    resident.beforeUpdate(id);
    if (!this.hasTree) {
      resident.budget.charge(price.change + bytes.length * price.copiedByte);
      bytes.copy(resident.entries.buffer(id), this.shortAt(offset));
      return;
    }
    for (let at = offset, next = at; at < end; at = next) {
      next = Math.min(blobChunkAt(at) + blobChunkBytes, end);
      const isAll = next - at === bytes.length;
      this.writeChunk(at, isAll ? bytes : bytes.subarray(at - offset, next - offset));
    }
  }

  /** Writes bytes that belong to one chunk. A chunk is charged only once per log entry. */
  private writeChunk(offset: number, bytes: Buffer): void {
    const { resident } = this;
    const { tree, store } = this.collection;
    const prefix = blobChunkAt(offset);
    resident.budget.charge(price.change + bytes.length * price.copiedByte);
    const page = this.pageOf(offset);
    if (page !== 0) {
      if (resident.unchangedBytes(store.find(page)) > 0) resident.budget.change(blobChunkCost);
    } else {
      if (isZero(bytes)) return;
      resident.budget.change(blobChunkCost);
      // Observers rely on a new chunk being empty.
      tree.set(prefix, none, 0, 0, zeros);
    }
    if (page !== 0 && store.observer === undefined) {
      editOverflow(store, { page, length: blobChunkBytes }, offset - prefix, bytes);
      return;
    }
    tree.find(prefix, none, 0, 0);
    tree.editFound(offset - prefix, bytes);
  }
}
