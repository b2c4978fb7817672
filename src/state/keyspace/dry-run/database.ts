/**
 * Databases on which a write runs without changing anything. It loads all records and pages that
 * the write needs. A write in the log must be applied, so a corrupted page must cause it to be
 * refused beforehand. It also charges the budget as the write will, so that a request is refused as
 * a whole and never in part.
 * @module
 */

import type { Feature } from "../../../base/feature-level.ts";
import type {
  Accesses,
  BulkReply,
  Database,
  KeyCatalog,
  Keyspace,
  Modified,
  ValueType,
} from "../api.ts";
import { type Budget, keyOverheadBytes, keyUnits, price, ValueSize } from "../budget.ts";
import type {
  BlobView,
  HashView,
  ListView,
  SetView,
  SortedSetView,
  StreamView,
  StringView,
} from "../collections.ts";
import { databasesMax, type EncodingLimits } from "../encoding-limits.ts";
import { CommandError } from "../errors.ts";
import { shortStringBytesMax } from "../pages/chunks.ts";
import type { HashSecret } from "../pages/hash.ts";
import type { TextRows } from "../stored-rows.ts";
import type { StoredBlob } from "../types/blob.ts";
import type { StoredHash } from "../types/hash.ts";
import type { StoredList } from "../types/list.ts";
import type { StoredSet } from "../types/set.ts";
import type { StoredSortedSet } from "../types/sorted-set.ts";
import type { StoredStream } from "../types/stream.ts";
import type { StoredString } from "../types/string.ts";
import { asBuffer, type CollectionView } from "../types/view.ts";
import { DryRunBlob } from "./blob.ts";
import { DryRunChanges } from "./changes.ts";
import { nameOf, type Pending, RenamedKeys } from "./renamed.ts";
import {
  DryRunHash,
  type DryRunKey,
  DryRunList,
  DryRunSet,
  DryRunSortedSet,
  DryRunStream,
  DryRunString,
} from "./views.ts";

const ignored = (): boolean => true;

/** The internal database has no such key. */
const noKey = Buffer.alloc(0);

/** Thrown to end a command once its estimate is complete. */
const dryRunEnded = new CommandError("ERR the dry run has ended");

const viewNames = {
  hash: "hash",
  list: "list",
  set: "set",
  string: "string",
  stream: "stream",
  zset: "sortedSet",
  json: "jsonText",
  blob: "blob",
} as const satisfies Record<ValueType, keyof RealDatabase>;

/** A database that also reports the size of a record. */
type RealDatabase = Database & {
  residentLength(buffer: Buffer, start: number, end: number): number;
  loadTimed(source: Database, from: Uint8Array, to: Uint8Array): void;
  jsonText(key: Uint8Array): StringView;
};

interface RealKeyspace extends Keyspace {
  readonly internal: RealDatabase;
  database(number: number): RealDatabase;
}

class DryRunDatabase implements Database {
  readonly number: number;
  private readonly real: RealDatabase;
  private readonly internal: Database;
  private readonly execution: Keyspace["execution"];
  private readonly pending: Pending;
  private readonly renamed: RenamedKeys;
  private readonly changes: DryRunChanges;

  constructor(
    real: RealDatabase,
    pending: Pending,
    { renamed, changes, real: all }: DryRunKeyspace,
  ) {
    this.internal = all.internal;
    this.execution = all.execution;
    this.changes = changes;
    this.real = real;
    this.pending = pending;
    this.renamed = renamed;
    this.number = real.number;
  }

  has(feature: Feature): boolean {
    return this.real.has(feature);
  }

  get nowMs(): number {
    return this.real.nowMs;
  }
  get budget(): Budget {
    return this.real.budget;
  }
  get secret(): HashSecret {
    return this.real.secret;
  }
  private named(key: Uint8Array): Uint8Array {
    this.changes.reads(nameOf(this.number, key));
    return this.renamed.find(this.number, key);
  }
  prefetch(): void {}
  exists(key: Uint8Array): boolean {
    const carried = this.changes.find(nameOf(this.number, key));
    const exists = this.real.exists(this.named(key));
    return carried === null ? exists : carried.bytes > 0 || (exists && !carried.isReplaced);
  }
  typeOf(key: Uint8Array): ValueType | null {
    const { heads } = this.changes;
    const type = this.real.typeOf(this.named(key));
    return heads.size > 0 && heads.has(nameOf(this.number, key)) ? "blob" : type;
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
  getString(key: Uint8Array, bytesMax?: number): Buffer | null {
    return this.real.getString(this.named(key), bytesMax);
  }
  getJson(key: Uint8Array): Buffer | null {
    const written = this.changes.documents.get(nameOf(this.number, key));
    if (written === undefined) return this.real.getJson(this.named(key));
    this.budget.charge(keyUnits(key.length) + written.length * price.copiedByte);
    return written;
  }
  stringLength(key: Uint8Array): number {
    return this.real.stringLength(this.named(key));
  }
  string(key: Uint8Array): StringView {
    const view = this.open("string", key) as StoredString;
    return new DryRunString(view, this.keyOf(key), (length) => this.writeString(key, length));
  }
  hash(key: Uint8Array): HashView {
    const view = this.open("hash", key) as StoredHash;
    return new DryRunHash(view, this.keyOf(key));
  }
  set(key: Uint8Array): SetView {
    const view = this.open("set", key) as StoredSet;
    return new DryRunSet(view, this.keyOf(key));
  }
  list(key: Uint8Array): ListView {
    const view = this.open("list", key) as StoredList;
    return new DryRunList(view, this.keyOf(key));
  }
  sortedSet(key: Uint8Array): SortedSetView {
    const view = this.open("sortedSet", key) as StoredSortedSet;
    return new DryRunSortedSet(view, this.keyOf(key));
  }
  stream(key: Uint8Array): StreamView {
    const view = this.open("stream", key) as StoredStream;
    return new DryRunStream(view, this.keyOf(key));
  }
  blob(key: Uint8Array): BlobView {
    return new DryRunBlob(this.open("blob", key) as StoredBlob, this.keyOf(key));
  }

  /**
   * A key that the command has replaced is treated as empty. Its current value may even be
   * corrupted.
   */
  private open(type: (typeof viewNames)[Exclude<ValueType, "json">], key: Uint8Array): unknown {
    return this.changes.replaces ? this.internal[type](noKey) : this.real[type](this.named(key));
  }

  private keyOf(key: Uint8Array): DryRunKey {
    const { budget, pending, changes } = this;
    const name = nameOf(this.number, key);
    let isCounted = false;
    const rewrite = (): void => {
      if (!isCounted) this.rewrite(key, this.recordBytes(key));
      isCounted = true;
    };
    return { name, budget, pending, changes, rewrite };
  }

  /** Length of the value in a key's record: a string, a small collection, or a root. */
  private recordBytes(key: Uint8Array): number {
    const present = asBuffer(this.renamed.find(this.number, key));
    return this.real.residentLength(present, 0, present.length);
  }

  /** Counts a key's record, unless the request has already counted it with this length. */
  private rewrite(key: Uint8Array, length: number): void {
    const { budget, changes } = this;
    if (changes.replaces) return;
    const name = nameOf(this.number, key);
    const counted = changes.rewritten.get(name) ?? -keyOverheadBytes - key.length;
    if (length <= counted) return;
    changes.rewritten.set(name, length);
    budget.change(length - counted);
    budget.check();
  }

  /** Counts a whole new value, and carries its size over to later commands. */
  private store(key: Uint8Array, size: ValueSize): void {
    const { budget, changes } = this;
    const name = nameOf(this.number, key);
    budget.charge(keyUnits(key.length) + size.units);
    budget.change(keyOverheadBytes + key.length + size.bytes);
    budget.check();
    changes.replace(name, size);
    changes.grows = true;
  }

  /** The result may be as large as a source that earlier commands of the request have created. */
  reserve(key: Uint8Array, size: ValueSize): void {
    const { read } = this.changes;
    this.store(key, read !== null && read.bytes > size.bytes ? read : size);
    this.changes.replaces = true;
    // The rest of the command needs no records, and its reply is needed only by a script.
    if (!this.execution.isScripted) throw dryRunEnded;
  }

  /** Needs only the records that the key's preload has already loaded. */
  delete(key: Uint8Array): boolean {
    this.budget.charge(keyUnits(key.length));
    if (!this.changes.replaces) this.changes.replace(nameOf(this.number, key), new ValueSize());
    return true;
  }
  setExpireAt(key: Uint8Array): boolean {
    this.budget.charge(keyUnits(key.length));
    this.rewrite(key, this.recordBytes(key));
    return true;
  }
  rename(from: Uint8Array, to: Uint8Array): boolean {
    const { changes } = this;
    const carried = changes.find(nameOf(this.number, from));
    // A short string's bytes are moved, whereas pages stay in place.
    const isString = carried?.isReplaced === true && carried.units === 0;
    const bytes =
      isString && carried.bytes <= shortStringBytesMax ? carried.bytes : this.recordBytes(from);
    this.budget.charge(2 * keyUnits(from.length));
    this.budget.change(keyOverheadBytes + to.length + bytes);
    const name = nameOf(this.number, to);
    changes.rewritten.set(name, bytes);
    if (carried !== null)
      Object.assign(changes.growing(name), { ...carried, write: this.pending.written });
    this.real.loadTimed(this.real, this.renamed.find(this.number, from), to);
    this.renamed.note(this.number, from, to);
    return true;
  }
  replyWithString(reply: BulkReply, buffer: Buffer, start: number, end: number): void {
    this.real.replyWithString(reply, buffer, start, end);
  }
  setPlain(buffer: Buffer, key: number, keyEnd: number, value: number, valueEnd: number): void {
    this.writeString(buffer.subarray(key, keyEnd), valueEnd - value);
  }
  setString(key: Uint8Array, value: Uint8Array): void {
    this.writeString(key, value.length);
  }
  setJson(key: Uint8Array, text: Buffer): void {
    const name = nameOf(this.number, key);
    // Storing a document again takes as long as the first time, although it needs no more memory.
    if (this.changes.documents.has(name)) this.budget.charge(text.length * price.copiedByte);
    this.writeString(key, text.length);
    this.changes.documents.set(name, text);
  }
  private writeString(key: Uint8Array, length: number): void {
    if (this.changes.replaces) return;
    if (this.changes.checksGrowth && length > shortStringBytesMax)
      this.changes.grows ||= length > this.memoryBytes(key);
    this.budget.charge(keyUnits(key.length));
    this.rewrite(key, length);
    this.changes.replace(nameOf(this.number, key), ValueSize.ofString(length));
  }
  readonly wantsFields = false;
  notify(): void {}
  wake(): void {}
  mark(): void {
    this.budget.charge(price.key);
    this.budget.change(2 * keyOverheadBytes);
  }

  incidentally(change: () => unknown): void {
    change();
  }
  setAccesses(): void {}

  /** A copy reads all elements, and reads a sorted set in both orders. */
  copy(key: Uint8Array, target: Database, to: Uint8Array): boolean {
    const { real } = this;
    const from = this.named(key);
    const type = real.typeOf(from);
    const carried = this.changes.find(nameOf(this.number, key));
    const elements = type === null ? null : real[viewNames[type]](from);
    const pagesBytes = (elements as CollectionView | null)?.pagesBytes ?? 0;
    const present = carried?.isReplaced === true ? 0 : this.recordBytes(key) + pagesBytes;
    const size = ValueSize.ofString(present + (carried?.bytes ?? 0));
    // Only short strings and documents are free of charge.
    const isShort = type === null || ((type === "string" || type === "json") && pagesBytes === 0);
    if (!isShort || (carried?.units ?? 0) > 0) size.units = size.bytes * price.examinedByte;
    (target as DryRunDatabase).store(to, size);
    if (elements === null || carried?.isReplaced === true) return true;
    (target as DryRunDatabase).real.loadTimed(real, from, to);
    elements.visit(0, elements.length, ignored);
    if (type === "hash") (elements as StoredHash).loadTimes();
    if ("score" in elements) elements.scan(0n, elements.length, ignored);
    return true;
  }
}

export class DryRunKeyspace implements Keyspace {
  readonly execution: Keyspace["execution"];
  readonly real: Keyspace;
  private readonly databases: readonly Database[];
  readonly internal: Database;
  readonly renamed: RenamedKeys;
  readonly changes: DryRunChanges;

  constructor(real: RealKeyspace, pending: Pending) {
    this.real = real;
    this.execution = real.execution;
    this.renamed = new RenamedKeys(pending);
    this.changes = new DryRunChanges(pending);
    this.internal = new DryRunDatabase(real.internal, pending, this);
    this.databases = Array.from(
      { length: databasesMax },
      (_, number) => new DryRunDatabase(real.database(number), pending, this),
    );
  }

  has(feature: Feature): boolean {
    return this.real.has(feature);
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
  get erasures(): TextRows {
    return { all: this.real.erasures.all, set: ignored };
  }
  forgetDeletions(): void {}
  numberOf(keyspaceId: number): number {
    return this.real.numberOf(keyspaceId);
  }
  get slots(): TextRows {
    return { all: this.real.slots.all, set: ignored };
  }
  get indexes(): TextRows {
    return { all: this.real.indexes.all, set: ignored };
  }
  get backup(): TextRows {
    return { all: this.real.backup.all, set: ignored };
  }
  database(number: number): Database {
    return this.databases[number];
  }
  get budget(): Budget {
    return this.real.budget;
  }
  beginCommand(): void {
    this.changes.beginCommand();
  }
  /** The random numbers that the write will use are not known yet. */
  random(): number {
    return 0;
  }
  flush(): void {}
  swap(): void {}
}
