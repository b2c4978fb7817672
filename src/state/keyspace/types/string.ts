/**
 * Strings. A short one is the value of its key's record. A long one has chunks (pages/chunks.ts),
 * so a command loads, and a flush writes, only the part that the command uses. The text of a JSON
 * document is stored in the same way, but is only read and replaced as a whole.
 * @module
 */
import { bytePrice, keyOverheadBytes, OverBudget, price } from "../budget.ts";
import type { PieceVisitor, StringView } from "../collections.ts";
import { chunkAt, chunkBytes, shortStringBytesMax } from "../pages/chunks.ts";
import { treeKind } from "../pages/kinds.ts";
import { overflow } from "../pages/page/layout.ts";
import { collectionOffset, nextPageOffset } from "../pages/root.ts";
import { flag } from "../resident/entries.ts";
import {
  hasChunks,
  typeJson,
  typeLongJson,
  typeLongString,
  typeString,
} from "../resident/resident.ts";
import { asBuffer, CollectionView } from "./view.ts";

const none = Buffer.alloc(0);
const zeros = Buffer.alloc(chunkBytes);

export class StoredString extends CollectionView implements StringView {
  readonly type = typeLongString;
  protected readonly newKind = treeKind.chunks;
  /** The length of a long string, or -1 if it is not known yet. */
  private knownLength = -1;

  override open(keyspace: number, key: Buffer, id: number, nowMs: number): void {
    super.open(keyspace, key, id, nowMs);
    this.knownLength = -1;
  }

  get exists(): boolean {
    return this.id !== 0;
  }

  get isLong(): boolean {
    return this.id !== 0 && hasChunks(this.resident.entries.flags(this.id) & flag.type);
  }

  override get length(): number {
    if (!this.isLong) return this.id === 0 ? 0 : this.resident.entries.valueLength(this.id);
    if (this.knownLength < 0) {
      const { tree } = this.collection;
      const { prefix, value } = tree.at(tree.count - 1);
      this.knownLength = prefix + value.length;
    }
    return this.knownLength;
  }

  read(from: number, to: number): Buffer {
    if (this.id === 0) return none;
    if (this.isLong) {
      const pieces = this.readPieces(from, to);
      return pieces.length === 1 ? pieces[0] : Buffer.concat(pieces);
    }
    const { entries } = this.resident;
    const at = entries.valueAt(this.id);
    return entries.buffer(this.id).subarray(at + from, at + Math.min(to, this.length));
  }

  readPieces(from: number, to: number): Buffer[] {
    if (this.id === 0 || !this.isLong) return [this.read(from, to)];
    const bytes = Math.min(to, this.length) - from;
    if (bytes > shortStringBytesMax) this.resident.budget.hold(bytes);
    return this.pieces(from, to);
  }

  /** Views of the bytes in [from, to). */
  pieces(from: number, to: number): Buffer[] {
    const pieces: Buffer[] = [];
    this.visit(from, to, (piece) => pieces.push(piece));
    return pieces;
  }

  visit(from: number, to: number, visitor: PieceVisitor): void {
    const end = Math.min(to, this.length);
    if (from >= end) return;
    if (!this.isLong) {
      visitor(this.read(from, end), from);
      return;
    }
    let at = from;
    const give = (source: Buffer, start: number, bytes: number): boolean => {
      const offset = at;
      this.resident.budget.charge(price.visit + bytes * price.copiedByte);
      at = visitor(source.subarray(start, start + bytes), offset) === false ? end : at + bytes;
      return at < end;
    };
    this.visiting(({ tree }) => {
      tree.find(chunkAt(from), none, 0, 0);
      tree.walk(tree.position, tree.count, ({ prefix, value }) => {
        for (const gap = Math.min(prefix, end); at < gap;)
          give(zeros, 0, Math.min(gap - at, zeros.length));
        const bytes = Math.min(prefix + value.length, end) - at;
        return bytes > 0 ? give(value.buffer, value.start + at - prefix, bytes) : at < end;
      });
    });
  }

  requireWriteBudget(count: number, end: number): void {
    const bytes = Math.min(2 * count * chunkBytes, end + chunkBytes);
    if (bytes > 2 * chunkBytes) this.resident.budget.need(count * price.change, bytes);
  }

  /**
   * @throws OverBudget before any change if the string would grow too long. A gap costs nothing to
   *   create, but GETDEL, DUMP and others copy all of it.
   */
  write(offset: number, bytes: Uint8Array): void {
    const end = offset + bytes.length;
    const { memory } = this.resident.budget;
    const bytesMax = memory.requestChangeMax;
    if (end > bytesMax && end > this.length)
      throw new OverBudget("STRING_TOO_LONG", memory.explain(bytesMax, end - bytesMax));
    if (this.id === 0) this.create();
    if (this.isLong || end > shortStringBytesMax) this.writeLong(offset, bytes);
    else this.writeShort(offset, bytes);
    const { entries } = this.resident;
    entries.setFlags(this.id, entries.flags(this.id) | flag.raw);
  }

  private writeShort(offset: number, bytes: Uint8Array): void {
    const { id, resident, length } = this;
    const { entries } = resident;
    resident.beforeUpdate(id);
    if (offset + bytes.length > length) resident.stretch(id, offset + bytes.length);
    const at = entries.valueAt(id);
    if (offset > length) entries.buffer(id).fill(0, at + length, at + offset);
    entries.buffer(id).set(bytes, at + offset);
  }

  private writeLong(offset: number, bytes: Uint8Array): void {
    const { id, resident, length } = this;
    if (this.isLong) resident.markChanged(id);
    else {
      this.fill(id, Buffer.from(this.read(0, length)));
      resident.budget.change(length);
    }
    const source = asBuffer(bytes);
    const end = offset + bytes.length;
    for (let at = offset, next = at; at < end; at = next) {
      next = Math.min(chunkAt(at) + chunkBytes, end);
      this.writeChunk(at, source.subarray(at - offset, next - offset));
    }
    this.knownLength = Math.max(length, end);
    resident.noteChunked(end);
  }

  private create(): void {
    const { resident, keyspace, key } = this;
    const { owner } = this.shared;
    if (owner.listener !== null) owner.implied.createdCollection(keyspace, key, typeString);
    this.id = resident.replace(keyspace, key, 0, key.length, typeString, 0);
    resident.budget.change(keyOverheadBytes + key.length);
    resident.entries.setExpireAt(this.id, 0);
    owner.accesses.note(this.id, this.nowMs);
  }

  /** Writes bytes that belong to one chunk. A chunk is charged only once per log entry. */
  private writeChunk(offset: number, bytes: Buffer): void {
    const { resident } = this;
    const { tree, store } = this.collection;
    const prefix = chunkAt(offset);
    const old = tree.find(prefix, none, 0, 0) ? tree.element.value : null;
    const length = Math.max(old?.length ?? 0, offset - prefix + bytes.length);
    resident.budget.charge(price.change + bytes.length * price.copiedByte);
    if (old !== null && old.page !== 0) {
      resident.budget.change(resident.unchangedBytes(store.find(old.page)) + length - old.length);
      tree.editFound(offset - prefix, bytes);
      return;
    }
    const chunk = length === bytes.length ? bytes : Buffer.alloc(length);
    if (chunk !== bytes) {
      old?.buffer.copy(chunk, 0, old.start, old.end);
      bytes.copy(chunk, offset - prefix);
    }
    resident.budget.change(old === null ? Math.max(length, bytePrice.chunkMin) : length);
    tree.set(prefix, none, 0, 0, chunk);
  }

  /**
   * Turns an entry without pages into a long string or document that begins with `bytes`. Does not
   * charge the budget.
   * @param bytes - Must not be a view of that entry.
   */
  fill(id: number, bytes: Buffer): void {
    const { entries, pages } = this.resident;
    // The entry has no tree that could be opened.
    this.id = 0;
    const { collection } = this;
    this.id = id;
    collection.createTrees(this.keyspace, id, [this.newKind]);
    const type = (entries.flags(id) & flag.type) === typeJson ? typeLongJson : typeLongString;
    entries.setFlags(id, (entries.flags(id) & ~flag.type) | type);
    for (let at = 0; at < bytes.length; at += chunkBytes)
      collection.tree.set(at, none, 0, 0, bytes, at, Math.min(at + chunkBytes, bytes.length));
    pages.setWhole(id);
    this.knownLength = bytes.length;
    this.resident.noteChunked(bytes.length);
  }

  /**
   * Deletes the chunks immediately if the current log entry created them all. Call only before the
   * value is replaced. A script can then write a long string many times in bounded memory.
   * @returns the bytes of the deleted chunks.
   */
  discardNew(): number {
    const { entries, index } = this.resident;
    const root = entries.buffer(this.id);
    const at = entries.valueAt(this.id);
    if (root.readBigUInt64BE(at + collectionOffset) !== BigInt(index)) return 0;
    const { store, contentBytes } = this.collection;
    for (let page = root.readUIntBE(at + nextPageOffset, 6) - 1; page > 0; page--) {
      const id = store.findResident(page);
      // The tree's pages are kept, because the reclaimer traverses them.
      if (id !== 0 && entries.buffer(id)[entries.valueAt(id)] === overflow) store.delete(page);
    }
    return contentBytes;
  }
}
