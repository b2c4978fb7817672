/**
 * Databases on which a write runs without changing anything. It loads all records and pages that
 * the write needs. A write in the log must be applied, so a damaged page must refuse it before.
 * @module
 */
import type {
  Accesses,
  BulkReply,
  Database,
  KeyCatalog,
  Keyspace,
  Modified,
  ValueType,
} from "../api.ts";
import type { HashView, ListView, SetView, SortedSetView, StreamView } from "../collections.ts";
import type { EncodingLimits } from "../encoding-limits.ts";
import type { TextRows } from "../stored-rows.ts";
import type { StoredHash } from "../types/hash.ts";
import type { StoredList } from "../types/list.ts";
import type { StoredSet } from "../types/set.ts";
import type { StoredSortedSet } from "../types/sorted-set.ts";
import type { StoredStream } from "../types/stream.ts";
import type { CollectionView } from "../types/view.ts";
import { RehearsedChanges } from "./changes.ts";
import { type Pending, RenamedKeys } from "./renamed.ts";
import {
  RehearsedHash,
  RehearsedList,
  RehearsedSet,
  RehearsedSortedSet,
  RehearsedStream,
} from "./views.ts";

const ignored = (): boolean => true;

class RehearsalDatabase implements Database {
  readonly number: number;
  private readonly real: Database;
  private readonly pending: Pending;
  private readonly renamed: RenamedKeys;
  private readonly changes: RehearsedChanges;

  constructor(real: Database, pending: Pending, { renamed, changes }: RehearsalKeyspace) {
    this.changes = changes;
    this.real = real;
    this.pending = pending;
    this.renamed = renamed;
    this.number = real.number;
  }

  get nowMs(): number {
    return this.real.nowMs;
  }
  private named(key: Uint8Array): Uint8Array {
    return this.renamed.find(this.number, key);
  }
  prefetch(): void {}
  exists(key: Uint8Array): boolean {
    return this.real.exists(this.named(key));
  }
  typeOf(key: Uint8Array): ValueType | null {
    return this.real.typeOf(this.named(key));
  }
  expireAt(key: Uint8Array): number {
    return this.real.expireAt(this.named(key));
  }
  modified(key: Uint8Array): Modified | null {
    return this.real.modified(this.named(key));
  }
  encoding(key: Uint8Array): string | null {
    return this.real.encoding(this.named(key));
  }
  accesses(key: Uint8Array): Accesses | null {
    return this.real.accesses(this.named(key));
  }
  memoryBytes(key: Uint8Array): number {
    return this.real.memoryBytes(this.named(key));
  }
  getString(key: Uint8Array): Buffer | null {
    return this.real.getString(this.named(key));
  }
  stringLength(key: Uint8Array): number {
    return this.real.stringLength(this.named(key));
  }
  hash(key: Uint8Array): HashView {
    const view = this.real.hash(this.named(key)) as StoredHash;
    return new RehearsedHash(view, this.pending, this.changes);
  }
  set(key: Uint8Array): SetView {
    const view = this.real.set(this.named(key)) as StoredSet;
    return new RehearsedSet(view, this.pending, this.changes);
  }
  list(key: Uint8Array): ListView {
    const view = this.real.list(this.named(key)) as StoredList;
    return new RehearsedList(view, this.pending, this.changes);
  }
  sortedSet(key: Uint8Array): SortedSetView {
    const view = this.real.sortedSet(this.named(key)) as StoredSortedSet;
    return new RehearsedSortedSet(view, this.pending, this.changes);
  }
  stream(key: Uint8Array): StreamView {
    const view = this.real.stream(this.named(key)) as StoredStream;
    return new RehearsedStream(view, this.pending, this.changes);
  }

  /** Needs no record that the key's preload has not loaded. */
  delete(): boolean {
    this.changes.replaces = true;
    return true;
  }
  setExpireAt(): boolean {
    return true;
  }
  rename(from: Uint8Array, to: Uint8Array): boolean {
    this.renamed.note(this.number, from, to);
    return true;
  }
  replyWithString(reply: BulkReply, buffer: Buffer, start: number, end: number): void {
    this.real.replyWithString(reply, buffer, start, end);
  }
  setPlain(): void {}
  setString(): void {}
  editString(_key: Uint8Array, length: number): Buffer {
    return Buffer.alloc(length);
  }
  notify(): void {}
  wake(): void {}
  setAccesses(): void {}

  /** A copy reads all elements, those of a sorted set in both orders. */
  copy(key: Uint8Array): boolean {
    const { real } = this;
    const from = this.named(key);
    const type = real.typeOf(from);
    if (type === null || type === "string") return type !== null;
    const view = {
      hash: "hash",
      list: "list",
      set: "set",
      stream: "stream",
      zset: "sortedSet",
    } as const;
    const elements = real[view[type]](from);
    this.changes.add((elements as unknown as CollectionView).pagesBytes);
    elements.visit(0, elements.length, ignored);
    if ("score" in elements) elements.scan(0n, elements.length, ignored);
    return true;
  }
}

export class RehearsalKeyspace implements Keyspace {
  counting = false;
  readonly accesses = { noting: false };
  private readonly real: Keyspace;
  private readonly databases: readonly Database[];
  readonly internal: Database;
  readonly renamed: RenamedKeys;
  readonly changes = new RehearsedChanges();

  constructor(real: Keyspace, pending: Pending) {
    this.real = real;
    this.renamed = new RenamedKeys(pending);
    this.internal = new RehearsalDatabase(real.internal, pending, this);
    this.databases = Array.from(
      { length: real.databaseCount },
      (_, number) => new RehearsalDatabase(real.database(number), pending, this),
    );
  }

  get databaseCount(): number {
    return this.real.databaseCount;
  }
  get directory(): KeyCatalog {
    return this.real.directory;
  }
  get limits(): EncodingLimits {
    return this.real.limits;
  }
  get users(): TextRows {
    return this.real.users;
  }
  get slots(): TextRows {
    return { all: this.real.slots.all, set: ignored };
  }
  database(number: number): Database {
    return this.databases[number];
  }
  get work(): number {
    return this.real.work;
  }
  set work(value: number) {
    this.real.work = value;
  }
  beginCommand(): void {}
  /** The numbers that the write will get are not known yet. */
  random(): number {
    return 0;
  }
  flush(): void {}
  swap(): void {}
}
