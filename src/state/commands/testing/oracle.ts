/**
 * The simplest keyspace that meets the contract of the interface: one Map per database. Commands
 * are tested on it first, and other keyspaces are compared with it.
 * @module
 */

import { allFeatures } from "../../../base/feature-level.ts";
import type {
  Accesses,
  BulkReply,
  Database,
  KeyCatalog,
  Keyspace,
  Modified,
  SetOptions,
  ValueType,
} from "../../keyspace/api.ts";
import { Budget } from "../../keyspace/budget.ts";
import type { EventClass, StringView } from "../../keyspace/collections.ts";
import { EncodingLimits } from "../../keyspace/encoding-limits.ts";
import { notADocument, wrongType } from "../../keyspace/errors.ts";
import { Execution } from "../../keyspace/execution.ts";
import { hashSecret } from "../../keyspace/pages/hash.ts";
import { parseInt64 } from "../args.ts";
import {
  copyOf,
  OracleBlob,
  OracleHash,
  OracleList,
  OracleSet,
  OracleSortedSet,
  OracleStream,
  type OracleValue,
} from "./collections.ts";

interface Entry {
  type: ValueType;
  value: Buffer;
  /** The elements; null for a string or a document. */
  elements: OracleValue | null;
  raw: boolean;
  expireAt: number;
  modified: Modified;
}

const keyText = (key: Uint8Array): string => Buffer.from(key).toString("latin1");

/** A blob needs only a head, because a time series has no body. */
const isAbsent = (value: OracleValue): boolean =>
  value instanceof OracleBlob ? value.kind === 0 : value.length === 0;

class OracleDatabase implements Database {
  readonly has = allFeatures.has;
  readonly number: number;
  private readonly owner: OracleKeyspace;

  private readonly own: Map<string, Entry> | null;

  /** @param own - Entries that belong to no numbered database. */
  constructor(owner: OracleKeyspace, number: number, own: Map<string, Entry> | null = null) {
    this.owner = owner;
    this.number = number;
    this.own = own;
  }

  get nowMs(): number {
    return this.owner.nowMs;
  }
  get budget(): Budget {
    return this.owner.budget;
  }
  readonly secret = hashSecret(0);
  reserve(): void {}
  get entries(): Map<string, Entry> {
    return this.own ?? this.owner.contents[this.number];
  }
  find(key: Uint8Array): Entry | undefined {
    const entry = this.entries.get(keyText(key));
    return entry && (entry.expireAt === 0 || entry.expireAt > this.nowMs) ? entry : undefined;
  }
  private findString(key: Uint8Array): Entry | undefined {
    const entry = this.find(key);
    if (entry && entry.type !== "string") throw wrongType();
    return entry;
  }
  put(key: Uint8Array, value: Uint8Array, raw: boolean, expireAt: number, type: ValueType): void {
    const modified = { index: ++this.owner.index, ordinal: 0 };
    const text = Buffer.from(value);
    const entry: Entry = { type, value: text, elements: null, raw, expireAt, modified };
    this.entries.set(keyText(key), entry);
  }
  private putElements(key: Uint8Array, type: ValueType, elements: OracleValue, at: number): Entry {
    const modified = { index: ++this.owner.index, ordinal: 0 };
    const value = Buffer.alloc(0);
    const entry: Entry = { type, value, elements, raw: false, expireAt: at, modified };
    if (!isAbsent(elements)) this.entries.set(keyText(key), entry);
    return entry;
  }

  /** Connects elements to their key for one command: SWAPDB may have moved them. */
  private attach(key: Uint8Array, entry: Entry, elements: OracleValue): void {
    elements.changed = () => {
      entry.modified = { index: ++this.owner.index, ordinal: 0 };
      if (isAbsent(elements)) this.entries.delete(keyText(key));
      else this.entries.set(keyText(key), entry);
    };
  }

  /** The elements of a key, or a new collection that the first element will add to the database. */
  private collection<Value extends OracleValue>(
    key: Uint8Array,
    type: ValueType,
    make: () => Value,
  ): Value {
    const found = this.find(key);
    if (found && found.type !== type) throw wrongType();
    const entry = found ?? this.putElements(key, type, make(), 0);
    const elements = entry.elements as Value;
    this.attach(Buffer.from(key), entry, elements);
    return elements;
  }
  hash(key: Uint8Array): OracleHash {
    return this.collection(key, "hash", () => new OracleHash());
  }
  set(key: Uint8Array): OracleSet {
    return this.collection(key, "set", () => new OracleSet());
  }
  list(key: Uint8Array): OracleList {
    return this.collection(key, "list", () => new OracleList());
  }
  sortedSet(key: Uint8Array): OracleSortedSet {
    return this.collection(key, "zset", () => new OracleSortedSet());
  }
  stream(key: Uint8Array): OracleStream {
    return this.collection(key, "stream", () => new OracleStream());
  }
  blob(key: Uint8Array): OracleBlob {
    return this.collection(key, "blob", () => new OracleBlob());
  }
  readonly wantsFields = false;
  notify(type: EventClass, event: string, key: Uint8Array): void {
    this.owner.events.push(`${type} ${this.number} ${event} ${keyText(key)}`);
  }

  wake(): void {}
  mark(): void {}

  incidentally(change: () => unknown): void {
    change();
  }
  prefetch(): void {}
  exists(key: Uint8Array): boolean {
    return this.find(key) !== undefined;
  }
  typeOf(key: Uint8Array): ValueType | null {
    return this.find(key)?.type ?? null;
  }
  delete(key: Uint8Array): boolean {
    const present = this.exists(key);
    this.entries.delete(keyText(key));
    return present;
  }
  expireAt(key: Uint8Array): number {
    return this.find(key)?.expireAt ?? -1;
  }
  setExpireAt(key: Uint8Array, expireAt: number): boolean {
    const entry = this.find(key);
    if (!entry) return false;
    if (expireAt !== 0 && expireAt <= this.nowMs) return this.delete(key);
    entry.expireAt = expireAt;
    return true;
  }
  rename(from: Uint8Array, to: Uint8Array): boolean {
    return this.copy(from, this, to) && this.delete(from);
  }
  copy(from: Uint8Array, target: Database, to: Uint8Array): boolean {
    const entry = this.find(from);
    if (!entry) return false;
    const into = this.owner.database(target.number);
    const { elements, expireAt } = entry;
    if (elements === null) into.put(to, entry.value, entry.raw, expireAt, entry.type);
    else into.putElements(to, entry.type, copyOf(elements), expireAt);
    return true;
  }
  modified(key: Uint8Array): Modified | null {
    return this.find(key)?.modified ?? null;
  }

  getString(key: Uint8Array): Buffer | null {
    return this.findString(key)?.value ?? null;
  }
  stringLength(key: Uint8Array): number {
    return this.findString(key)?.value.length ?? -1;
  }
  replyWithString(reply: BulkReply, buffer: Buffer, start: number, end: number): void {
    const value = this.getString(buffer.subarray(start, end));
    if (value === null) reply.nil();
    else reply.bulkFrom(value, 0, value.length);
  }
  setPlain(buffer: Buffer, key: number, keyEnd: number, value: number, valueEnd: number): void {
    this.setString(buffer.subarray(key, keyEnd), buffer.subarray(value, valueEnd));
  }
  setString(key: Uint8Array, value: Uint8Array, options: SetOptions = {}): void {
    const kept = options.keepTtl ? (this.find(key)?.expireAt ?? 0) : 0;
    this.put(key, value, options.isRaw === true, options.expireAt ?? kept, "string");
  }
  getJson(key: Uint8Array): Buffer | null {
    const entry = this.find(key);
    if (entry && entry.type !== "json") throw notADocument();
    return entry?.value ?? null;
  }
  setJson(key: Uint8Array, text: Buffer): void {
    this.put(key, text, true, this.find(key)?.expireAt ?? 0, "json");
  }
  string(key: Uint8Array): StringView {
    const present = (): Buffer => this.getString(key) ?? Buffer.alloc(0);
    const read = (from: number, to: number): Buffer => present().subarray(from, Math.max(from, to));
    return {
      exists: this.getString(key) !== null,
      get length() {
        return present().length;
      },
      read,
      readPieces: (from, to) => [read(from, to)],
      visit: (from, to, visitor) => read(from, to).length > 0 && visitor(read(from, to), from),
      requireWriteBudget: () => {},
      write: (offset, bytes) => {
        const value = Buffer.alloc(Math.max(present().length, offset + bytes.length));
        value.set(present());
        value.set(bytes, offset);
        this.setString(key, value, { keepTtl: true, isRaw: true });
      },
    };
  }

  encoding(key: Uint8Array): string | null {
    const entry = this.find(key);
    if (!entry) return null;
    if (entry.elements !== null) return entry.elements.encoding;
    if (entry.raw) return "raw";
    if (parseInt64(entry.value, 0, entry.value.length) !== null) return "int";
    return key.length + entry.value.length <= 41 ? "embstr" : "raw";
  }
  accesses(key: Uint8Array): Accesses | null {
    return this.exists(key) ? { idleSeconds: 0, frequency: null } : null;
  }
  setAccesses(): void {}
  memoryBytes(key: Uint8Array): number {
    return this.find(key)?.value.length ?? -1;
  }
}

class OracleRows {
  readonly all = new Map<string, string>();
  set(name: string, text: string): void {
    if (text === "") this.all.delete(name);
    else this.all.set(name, text);
  }
}

export class OracleKeyspace implements Keyspace {
  readonly has = allFeatures.has;
  readonly databaseCount = 16;
  readonly limits = new EncodingLimits();
  readonly users = new OracleRows();
  readonly slots = new OracleRows();
  readonly erasures = new OracleRows();
  readonly indexes = new OracleRows();
  readonly numberOf = (keyspaceId: number): number => keyspaceId - 1;
  readonly backup = new OracleRows();
  readonly execution = new Execution();
  nowMs = 1_700_000_000_000;
  index = 0;
  /** Keyspace events: class, database, event and key, separated by spaces. */
  events: string[] = [];
  private drawn = 0;
  contents: Map<string, Entry>[] = Array.from({ length: 16 }, () => new Map());
  private readonly databases = this.contents.map((_, number) => new OracleDatabase(this, number));
  private readonly hidden = new Map<string, Entry>();
  readonly internal = new OracleDatabase(this, 0, this.hidden);
  readonly budget = new Budget();

  readonly directory: KeyCatalog = {
    count: (database) => this.live(database).length,
    unexpired: (database) => this.live(database).length,
    expiring: (database) =>
      this.live(database).filter((key) => this.database(database).expireAt(key) > 0).length,
    step: (database, cursor, count) => this.directory.scan(database, cursor, count),
    scan: (database, cursor, count) => {
      const keys = this.live(database).sort(Buffer.compare);
      const end = Number(cursor) + Math.min(count, keys.length);
      return {
        cursor: end >= keys.length ? 0n : BigInt(end),
        keys: keys.slice(Number(cursor), end),
      };
    },
    random: (database) => this.live(database)[0] ?? null,
  };

  forgetDeletions(): void {}

  beginCommand(): void {}
  random(bound: number): number {
    this.drawn = (Math.imul(this.drawn, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor((this.drawn / 2 ** 32) * bound);
  }

  private live(database: number): Buffer[] {
    const keys = [...this.contents[database].keys()];
    const buffers = keys.map((key) => Buffer.from(key, "latin1"));
    return buffers.filter((key) => this.database(database).exists(key));
  }

  database(number: number): OracleDatabase {
    return this.databases[number];
  }
  flush(first: number, count = 1): void {
    for (let database = first; database < first + count; database++) this.empty(database);
  }

  private empty(database: number): void {
    this.contents[database] = new Map();
  }
  swap(one: number, other: number): void {
    const contents = this.contents[one];
    this.contents[one] = this.contents[other];
    this.contents[other] = contents;
  }

  /** Creates a list, for WRONGTYPE. */
  putList(database: number, key: string): void {
    this.database(database).list(Buffer.from(key)).insert(0, Buffer.alloc(0));
  }
}
