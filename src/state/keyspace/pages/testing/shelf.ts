/**
 * For tests: pages in the entries of a resident set, and a store behind it. `evict` removes pages
 * from memory. A page that was changed without notice is found then, because clean pages must equal
 * their stored bytes.
 * @module
 */
import { assert } from "../../../../base/assert.ts";
import { StrongroomError } from "../../../../base/errors.ts";
import { EntryTable } from "../../resident/entries.ts";
import { checkPage } from "../page/check.ts";
import type { PageStore } from "../ports.ts";

/** Any flag: an entry without flags counts as free. */
const present = 1;
const dirty = 2;
const keyBytes = 18;
const views = new WeakMap<Buffer, DataView>();

/** Pages and roots of all collections. */
export class PageShelf {
  readonly entries = new EntryTable(5);
  /** Bytes of all pages and roots that were written, by the text of their key. */
  readonly stored = new Map<string, Buffer>();
  /** Number of pages that were read back. */
  loads = 0;
  private collections = 0;

  /** Number of pages and roots, in memory or not. */
  get pageCount(): number {
    const { entries, stored } = this;
    const names = new Set(stored.keys());
    for (let id = 1; id <= entries.top; id++) {
      if (entries.flags(id) === 0) continue;
      const key = entries.buffer(id).subarray(entries.keyAt(id), entries.valueAt(id));
      names.add(nameOf(entries.keyspace(id), key));
    }
    return names.size;
  }

  takeCollection(): number {
    return ++this.collections;
  }

  /** Id of an entry, or 0 if it is not in memory. */
  resident(keyspace: number, key: Buffer): number {
    const { entries } = this;
    const hash = entries.hashOf(keyspace, key, 0, key.length);
    return entries.find(hash, keyspace, key, 0, key.length);
  }

  exists(keyspace: number, key: Buffer): boolean {
    return this.resident(keyspace, key) !== 0 || this.stored.has(nameOf(keyspace, key));
  }

  create(keyspace: number, key: Buffer, bytes: number): number {
    const { entries } = this;
    const hash = entries.hashOf(keyspace, key, 0, key.length);
    const id = entries.insert(hash, keyspace, key, 0, key.length, bytes);
    entries.setFlags(id, present | dirty);
    return id;
  }

  /** Id of an entry, loaded if necessary. */
  load(keyspace: number, key: Buffer): number {
    const id = this.resident(keyspace, key);
    return id === 0 ? this.reload(keyspace, key) : id;
  }

  private reload(keyspace: number, key: Buffer): number {
    const bytes = this.stored.get(nameOf(keyspace, key));
    if (bytes === undefined) throw new StrongroomError("STORE_DAMAGED", "a page is missing");
    checkPage(bytes, 0, bytes.length);
    const id = this.create(keyspace, key, bytes.length);
    const { entries } = this;
    bytes.copy(entries.buffer(id), entries.valueAt(id));
    entries.setFlags(id, present);
    this.loads++;
    return id;
  }

  delete(keyspace: number, key: Buffer): void {
    const id = this.resident(keyspace, key);
    if (id !== 0) {
      this.entries.setFlags(id, present);
      this.entries.remove(id);
    }
    this.stored.delete(nameOf(keyspace, key));
  }

  /** Writes the changed entries for which `chosen` returns true, and removes them from memory. */
  evict(chosen: () => boolean): void {
    const { entries } = this;
    for (let id = 1; id <= entries.top; id++) {
      const flags = entries.flags(id);
      if (flags === 0 || !chosen()) continue;
      const buffer = entries.buffer(id);
      const key = buffer.subarray(entries.keyAt(id), entries.valueAt(id));
      const name = nameOf(entries.keyspace(id), key);
      const start = entries.valueAt(id);
      const bytes = Buffer.from(buffer.subarray(start, start + entries.valueLength(id)));
      const isSame = this.stored.get(name)?.equals(bytes) === true;
      assert((flags & dirty) !== 0 || isSame, "a page was changed without notice");
      checkPage(bytes, 0, bytes.length);
      this.stored.set(name, bytes);
      entries.setFlags(id, present);
      entries.remove(id);
    }
  }
}

function nameOf(keyspace: number, key: Buffer): string {
  return `${keyspace} ${key.toString("latin1")}`;
}

/** The pages of one collection at a time. */
export class ShelfPages implements PageStore {
  readonly shelf: PageShelf;
  buffer = Buffer.alloc(0) as Buffer;
  view = new DataView(this.buffer.buffer);
  start = 0;
  length = 0;
  private keyspace = 0;
  /** Collection 12 | page 6 */
  private readonly key = Buffer.alloc(keyBytes);

  constructor(shelf: PageShelf) {
    this.shelf = shelf;
  }

  select(keyspace: number, buffer: Buffer, at: number): void {
    this.keyspace = keyspace;
    for (let n = 0; n < 12; n++) this.key[n] = buffer[at + n];
  }

  newCollection(buffer: Buffer, at: number): void {
    buffer.fill(0, at, at + 8);
    buffer.writeUInt32BE(this.shelf.takeCollection(), at + 8);
  }

  private keyOf(page: number): Buffer {
    const { key } = this;
    let rest = page;
    for (let at = keyBytes - 1; at >= 12; at--) {
      key[at] = rest;
      rest = Math.floor(rest / 256);
    }
    return key;
  }

  find(page: number): number {
    return this.shelf.load(this.keyspace, this.keyOf(page));
  }

  read(page: number): number {
    return this.find(page);
  }

  newSlot(): number {
    return -1;
  }

  findResident(page: number): number {
    return this.shelf.resident(this.keyspace, this.keyOf(page));
  }

  exists(page: number): boolean {
    return this.shelf.exists(this.keyspace, this.keyOf(page));
  }

  create(page: number, bytes: number): number {
    return this.shelf.create(this.keyspace, this.keyOf(page), bytes);
  }

  delete(page: number): void {
    this.shelf.delete(this.keyspace, this.keyOf(page));
  }

  open(id: number): void {
    const { entries } = this.shelf;
    const buffer = entries.buffer(id);
    if (buffer !== this.buffer) {
      this.buffer = buffer;
      this.view = viewOf(buffer);
    }
    this.start = entries.valueAt(id);
    this.length = entries.valueLength(id);
  }

  beforeUpdate(id: number): void {
    const { entries } = this.shelf;
    entries.setFlags(id, entries.flags(id) | dirty);
  }

  resize(id: number, bytes: number): void {
    const { entries } = this.shelf;
    assert((entries.flags(id) & dirty) !== 0, "a page was resized without notice");
    entries.resize(id, bytes);
  }
}

function viewOf(buffer: Buffer): DataView {
  return views.getOrInsertComputed(
    buffer,
    () => new DataView(buffer.buffer, buffer.byteOffset, buffer.length),
  );
}
