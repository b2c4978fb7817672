/**
 * Base class of the views of hashes, lists, sets and sorted sets. A view has the root entry of a
 * key and the pages below it. `Collections` reuses the views of earlier commands.
 * @module
 */

import type { FieldVisitor } from "../collections.ts";
import { compactBytesMax, type EncodingLimits } from "../encoding-limits.ts";
import type { Collection } from "../pages/collection.ts";
import { hashOf } from "../pages/order.ts";
import type { Element, Field } from "../pages/page/element.ts";
import { flag } from "../resident/entries.ts";
import type { ResidentSet } from "../resident/resident.ts";
import { allPagesBytes } from "./changed-pages.ts";
import type { OpenCollection, OpenCollections } from "./open-collections.ts";

export abstract class CollectionView {
  protected readonly resident: ResidentSet;
  protected readonly shared: OpenCollections;
  private used: OpenCollection | null = null;
  /** Type of the entry. */
  abstract readonly type: number;
  /** Kind of the tree of a new key. */
  protected abstract readonly newKind: number;
  /** Entry of the key; 0 if it does not exist. */
  protected id = 0;
  private keyspace = 0;
  private key: Buffer = Buffer.alloc(0);
  private nowMs = 0;

  constructor(shared: OpenCollections) {
    this.shared = shared;
    this.resident = shared.resident;
  }

  /** The trees of the key. */
  protected get collection(): Collection {
    if (this.used?.owner !== this) {
      const kept = this.id === 0 ? null : this.shared.takeKept(this, this.id);
      this.used = kept ?? this.shared.take(this);
      if (kept === null && this.id !== 0) this.used.collection.open(this.keyspace, this.id);
    }
    return this.used.collection;
  }

  /** Keeps the collection open for the next command. Call it after a change. */
  protected keepOpen(): void {
    if (this.id !== 0) this.shared.keep(this.used as OpenCollection);
  }

  /** Runs a visit. The visitor may use other views, which must not take this collection. */
  protected visiting<Result>(visit: (collection: Collection) => Result): Result {
    const { collection } = this;
    const used = this.used as OpenCollection;
    used.visits++;
    try {
      return visit(collection);
    } finally {
      used.visits--;
    }
  }

  /** @param id - Entry of the key, which has the right type; 0 if the key does not exist. */
  open(keyspace: number, key: Buffer, id: number, nowMs: number): void {
    this.keyspace = keyspace;
    this.key = key;
    this.id = id;
    this.nowMs = nowMs;
    this.used = null;
  }

  protected get limits(): EncodingLimits {
    return this.shared.owner.limits;
  }

  /** True if a compact collection is too large for one record. */
  protected get isOversized(): boolean {
    return this.resident.entries.valueLength(this.id) > compactBytesMax;
  }

  /** Position of a member in the order of hashes. */
  protected hashOf(member: Buffer): number {
    return hashOf(this.shared.secret, member, 0, member.length);
  }

  get length(): number {
    return this.id === 0 ? 0 : this.collection.tree.count;
  }

  /** The most bytes that changes of the existing elements can make dirty in pages. */
  get pagesBytes(): number {
    return this.id === 0 ? 0 : allPagesBytes(this.resident.entries, this.id);
  }

  /** False while the collection has the encoding that Redis calls listpack or intset. */
  protected get isConverted(): boolean {
    return this.id !== 0 && (this.resident.entries.flags(this.id) & flag.raw) !== 0;
  }

  /** Call it when the elements have left the compact encoding. They never return to it. */
  protected setConverted(): void {
    const { entries } = this.resident;
    entries.setFlags(this.id, entries.flags(this.id) | flag.raw);
  }

  /**
   * Must precede each change. Creates the key if it does not exist.
   * @param bytes - New data.
   * @param isAdjacent - Changes of this kind are next to each other, and so share their pages.
   */
  protected beginChange(bytes: number, isAdjacent = false): void {
    const { resident, collection, keyspace, key } = this;
    resident.entryBytes += bytes;
    if (this.id === 0) {
      const { owner } = this.shared;
      if (owner.listener !== null) owner.implied.createdCollection(keyspace, key);
      this.id = resident.replace(keyspace, key, 0, key.length, this.type, 0);
      resident.entries.setExpireAt(this.id, 0);
      this.shared.owner.accesses.note(this.id, this.nowMs);
      collection.create(keyspace, this.id, this.newKind);
    } else if (collection.isSinglePage) resident.beforeUpdate(this.id);
    else {
      resident.markChanged(this.id);
      this.shared.changed.count(this.id, isAdjacent);
    }
  }

  /** Must follow each removal. The key disappears with its last element, and so have its pages. */
  protected endRemoval(): void {
    if (this.collection.tree.count > 0) return;
    this.resident.markMoved(this.id);
    this.id = 0;
    const { owner } = this.shared;
    if (owner.listener !== null) owner.implied.deleted(this.keyspace, this.key);
  }
}

/** A view of a key's or value's bytes. @param offset - Bytes of the sort key to leave out. */
export function bytesOf({ buffer, start, end }: Field, offset = 0): Buffer {
  return buffer.subarray(start + offset, end);
}

export type { Element };

/** Buffers have methods that a Uint8Array lacks. */
export function asBuffer(bytes: Uint8Array): Buffer {
  if (Buffer.isBuffer(bytes)) return bytes;
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** Passes the key and the value of each element to `visitor`. */
export function visitorOf(visitor: FieldVisitor): (element: Element) => unknown {
  return ({ key, value }) =>
    visitor(key.buffer, key.start, key.end, value.buffer, value.start, value.end);
}
