/**
 * The simplest collections that meet the contract of the interface: Maps and arrays. The order of a
 * set or hash in its hashtable encoding is unspecified in Redis; here it is the order of insertion.
 * @module
 */

import type { ByteStrings } from "../../keyspace/byte-strings.ts";
import type {
  BlobView,
  FieldVisitor,
  HashView,
  ListView,
  MemberVisitor,
  PieceVisitor,
  ScoredVisitor,
  SetView,
  SortedSetView,
  StreamView,
} from "../../keyspace/collections.ts";
import { blobChunkAt, blobChunkBytes } from "../../keyspace/pages/blob-root.ts";
import { encodingOfList } from "../../keyspace/types/encoding.ts";

/** Latin1 text of the bytes. */
const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");
const bytesOf = (text: string): Buffer => Buffer.from(text, "latin1");
const integerPattern = /^(0|-?[1-9]\d{0,18})$/;

/** Thresholds of the compact encodings: the defaults of Redis. */
const hashEntriesMax = 512;
const sortedSetEntriesMax = 128;
const setEntriesMax = 128;
const intsetEntriesMax = 512;
const valueBytesMax = 64;

/** The elements of one key. `changed` is called after each change. */
abstract class OracleCollection {
  /** True if the key has left its compact encoding. It never returns to it. */
  converted = false;
  changed: () => void = () => {};
  abstract readonly length: number;
  abstract readonly encoding: string;
  isFull(): boolean {
    return false;
  }
  requireChangeBudget(): void {}
  requireRemovalBudget(): void {}
}

/** Visits `list[from]`, `list[from + step]` … until a visit returns false. */
function each<Row>(
  list: readonly Row[],
  from: number,
  count: number,
  step: number,
  visit: (row: Row) => unknown,
): void {
  for (let n = 0, at = from; n < count && at >= 0 && at < list.length; n++, at += step)
    if (visit(list[at]) === false) return;
}

/** The clock of this model never reaches the expiry of a field. field-expiry.test.ts does that. */
export class OracleHash extends OracleCollection implements HashView {
  rows = new Map<string, { readonly value: Buffer; readonly expireAt: number }>();
  timed = false;

  get length(): number {
    return this.rows.size;
  }
  get exists(): boolean {
    return this.length > 0;
  }
  get encoding(): string {
    return this.converted ? "hashtable" : this.timed ? "listpackex" : "listpack";
  }
  get firstExpireAt(): number {
    return this.ordered[0]?.[1].expireAt ?? 0;
  }
  private get ordered() {
    const rows = [...this.rows];
    const timed = rows.filter(([, { expireAt }]) => expireAt > 0).reverse();
    timed.sort(([, one], [, other]) => one.expireAt - other.expireAt);
    return [...timed, ...rows.filter(([, { expireAt }]) => expireAt === 0)];
  }
  expireAt(field: Uint8Array): number {
    return this.rows.get(textOf(field))?.expireAt ?? -1;
  }
  get(field: Uint8Array): Buffer | null {
    return this.rows.get(textOf(field))?.value ?? null;
  }
  valueLength(field: Uint8Array): number {
    return this.get(field)?.length ?? -1;
  }
  beginSets(): void {}
  fill(fields: ByteStrings, values: ByteStrings): void {
    const { length, scores } = fields;
    for (let n = 0; n < length; n++) if (!scores[n]) this.set(fields.at(n), values.at(n));
    for (let n = length - 1; n >= 0; n--)
      if (scores[n] > 0) this.set(fields.at(n), values.at(n), scores[n]);
  }
  set(field: Uint8Array, value: Uint8Array, wanted = 0): boolean {
    const text = textOf(field);
    const old = this.expireAt(field);
    if (wanted > 0 || (wanted === 0 && old > 0)) this.rows.delete(text);
    this.timed ||= wanted > 0;
    const expireAt = wanted < 0 ? Math.max(0, old) : wanted;
    this.rows.set(text, { value: Buffer.from(value), expireAt });
    if (this.rows.size > hashEntriesMax) this.converted = true;
    if (Math.max(field.length, value.length) > valueBytesMax) this.converted = true;
    this.changed();
    return old < 0;
  }
  delete(field: Uint8Array): boolean {
    const found = this.rows.delete(textOf(field));
    if (found) this.changed();
    return found;
  }
  visit(from: number, count: number, visitor: FieldVisitor): void {
    each(this.ordered, from, count, 1, ([field, { value, expireAt }]) =>
      visitor(bytesOf(field), 0, field.length, value, 0, value.length, expireAt),
    );
  }
  scan(_cursor: bigint, _count: number, visitor: FieldVisitor): bigint {
    this.visit(0, this.length, visitor);
    return 0n;
  }
}

export class OracleSet extends OracleCollection implements SetView {
  members = new Set<string>();
  isListed = false;

  get length(): number {
    return this.members.size;
  }
  get encoding(): string {
    return this.converted ? "hashtable" : this.isListed ? "listpack" : "intset";
  }
  keepsEncodingFor(count: number): boolean {
    return this.converted || count <= (this.isListed ? setEntriesMax : intsetEntriesMax);
  }
  beginAdds(count: number, hasText: boolean): void {
    if (this.length === 0 && hasText) this.isListed = true;
    if (count > (this.isListed ? setEntriesMax : intsetEntriesMax)) this.converted = true;
  }
  private get ordered(): string[] {
    const members = [...this.members];
    if (this.encoding !== "intset") return members;
    return members.sort((a, b) => (BigInt(a) < BigInt(b) ? -1 : 1));
  }
  has(member: Uint8Array): boolean {
    return this.members.has(textOf(member));
  }
  fill(members: ByteStrings): void {
    for (let n = 0; n < members.length; n++) this.add(members.at(n));
  }
  add(member: Uint8Array): boolean {
    const text = textOf(member);
    if (this.members.has(text)) return false;
    this.members = new Set([...this.ordered, text]);
    const isInteger = integerPattern.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
    if (!isInteger) this.isListed = true;
    const countMax = this.isListed ? setEntriesMax : intsetEntriesMax;
    if (this.length > countMax || text.length > valueBytesMax) this.converted = true;
    this.changed();
    return true;
  }
  delete(member: Uint8Array): boolean {
    const found = this.members.delete(textOf(member));
    if (found) this.changed();
    return found;
  }
  visit(from: number, count: number, visitor: MemberVisitor): void {
    each(this.ordered, from, count, 1, (member) => visitor(bytesOf(member), 0, member.length));
  }
  scan(_cursor: bigint, _count: number, visitor: MemberVisitor): bigint {
    this.visit(0, this.length, visitor);
    return 0n;
  }
}

export class OracleList extends OracleCollection implements ListView {
  values: Buffer[] = [];

  get encoding(): string {
    return encodingOfList(this, -2);
  }
  get length(): number {
    return this.values.length;
  }
  get(index: number): Buffer | null {
    return this.values[index] ?? null;
  }
  set(index: number, value: Uint8Array): void {
    this.values[index] = Buffer.from(value);
    this.changed();
  }
  fill(members: ByteStrings): void {
    for (let n = 0; n < members.length; n++) this.insert(n, members.at(n));
  }
  search(wanted: Buffer, backwards: boolean, count: number, found: (at: number) => boolean): void {
    const first = backwards ? this.length - 1 : 0;
    const rows = [...this.values.entries()];
    each(
      rows,
      first,
      count,
      backwards ? -1 : 1,
      ([at, value]) => !wanted.equals(value) || found(at),
    );
  }
  insert(index: number, value: Uint8Array): void {
    this.values.splice(index, 0, Buffer.from(value));
    this.changed();
  }
  delete(index: number, count: number): void {
    if (this.values.splice(index, count).length > 0) this.changed();
  }
  visit(from: number, count: number, visitor: MemberVisitor): void {
    each(this.values, from, count, 1, (value) => visitor(value, 0, value.length));
  }
  visitBackwards(from: number, count: number, visitor: MemberVisitor): void {
    each(this.values, from, count, -1, (value) => visitor(value, 0, value.length));
  }
}

interface Scored {
  readonly member: Buffer;
  readonly score: number;
}

export class OracleSortedSet extends OracleCollection implements SortedSetView {
  rows: Scored[] = [];

  get length(): number {
    return this.rows.length;
  }
  get encoding(): string {
    return this.converted ? "skiplist" : "listpack";
  }
  rank(member: Uint8Array): number {
    return this.rows.findIndex((row) => row.member.equals(member));
  }
  score(member: Uint8Array): number {
    return this.rows[this.rank(member)]?.score ?? Number.NaN;
  }
  fill(members: ByteStrings): void {
    for (let n = 0; n < members.length; n++) this.set(members.at(n), members.scores[n] + 0);
  }
  set(member: Uint8Array, score: number): boolean {
    const at = this.rank(member);
    if (at >= 0) this.rows.splice(at, 1);
    this.rows.push({ member: Buffer.from(member), score });
    this.rows.sort((a, b) =>
      a.score === b.score ? Buffer.compare(a.member, b.member) : a.score < b.score ? -1 : 1,
    );
    if (this.rows.length > sortedSetEntriesMax || member.length > valueBytesMax)
      this.converted = true;
    this.changed();
    return at < 0;
  }
  delete(member: Uint8Array): boolean {
    const at = this.rank(member);
    if (at >= 0) this.deleteRange(at, 1);
    return at >= 0;
  }
  countBelow(score: number, orEqual: boolean): number {
    return this.rows.filter((row) => row.score < score || (orEqual && row.score === score)).length;
  }
  countBelowMember(member: Uint8Array, orEqual: boolean): number {
    const below = orEqual ? 1 : 0;
    return this.rows.filter((row) => Buffer.compare(row.member, member) < below).length;
  }
  deleteRange(from: number, count: number): void {
    if (this.rows.splice(from, count).length > 0) this.changed();
  }
  visit(from: number, count: number, visitor: ScoredVisitor): void {
    each(this.rows, from, count, 1, (row) => visitor(row.member, 0, row.member.length, row.score));
  }
  visitBackwards(from: number, count: number, visitor: ScoredVisitor): void {
    each(this.rows, from, count, -1, (row) => visitor(row.member, 0, row.member.length, row.score));
  }
  scan(_cursor: bigint, _count: number, visitor: ScoredVisitor): bigint {
    this.visit(0, this.length, visitor);
    return 0n;
  }
}

interface StreamRecord {
  readonly section: number;
  readonly key: Buffer;
  readonly value: Buffer;
}

export class OracleStream extends OracleCollection implements StreamView {
  rows: StreamRecord[] = [];
  readonly encoding = "stream";

  get length(): number {
    return this.rows.length;
  }
  countBelow(section: number, key: Uint8Array, orEqual = false): number {
    const below = orEqual ? 1 : 0;
    const isBelow = (row: StreamRecord): boolean =>
      row.section === section ? Buffer.compare(row.key, key) < below : row.section < section;
    return this.rows.filter(isBelow).length;
  }
  has(section: number, key: Uint8Array): boolean {
    return this.countBelow(section, key, true) > this.countBelow(section, key);
  }
  get(section: number, key: Uint8Array): Buffer | null {
    if (!this.has(section, key)) return null;
    return this.rows[this.countBelow(section, key)]?.value ?? null;
  }
  set(section: number, key: Uint8Array, value: Uint8Array): boolean {
    const isNew = !this.has(section, key);
    const row = { section, key: Buffer.from(key), value: Buffer.from(value) };
    this.rows.splice(this.countBelow(section, key), isNew ? 0 : 1, row);
    this.changed();
    return isNew;
  }
  append(section: number, keys: ByteStrings, values: ByteStrings): void {
    for (let n = 0; n < keys.length; n++) this.set(section, keys.at(n), values.at(n));
  }
  visitKeys(from: number, count: number, visitor: MemberVisitor): void {
    each(this.rows, from, count, 1, ({ key }) => visitor(key, 0, key.length));
  }
  deleteAll(section: number, keys: ByteStrings): void {
    for (let n = 0; n < keys.length; n++) this.delete(section, keys.at(n));
  }
  delete(section: number, key: Uint8Array): boolean {
    const found = this.has(section, key);
    if (found) this.deleteRange(this.countBelow(section, key), 1);
    return found;
  }
  deleteRange(from: number, count: number): void {
    if (this.rows.splice(from, count).length > 0) this.changed();
  }
  visit(from: number, count: number, visitor: FieldVisitor): void {
    each(this.rows, from, count, 1, ({ key, value }) =>
      visitor(key, 0, key.length, value, 0, value.length),
    );
  }
  visitBackwards(from: number, count: number, visitor: FieldVisitor): void {
    each(this.rows, from, count, -1, ({ key, value }) =>
      visitor(key, 0, key.length, value, 0, value.length),
    );
  }
}

/** It keeps the whole body, so tests with it use small ones. */
export class OracleBlob extends OracleCollection implements BlobView {
  kind = 0;
  head: Buffer = Buffer.alloc(0);
  body = Buffer.alloc(0);
  readonly rows = new OracleStream();
  readonly encoding = "raw";

  get length(): number {
    return this.body.length;
  }
  byteAt(offset: number): number {
    return this.body[offset] ?? 0;
  }
  visit(from: number, to: number, visitor: PieceVisitor): void {
    for (let at = from; at < Math.min(to, this.length); at = blobChunkAt(at) + blobChunkBytes) {
      const piece = this.body.subarray(at, Math.min(to, blobChunkAt(at) + blobChunkBytes));
      if (piece.some((byte) => byte !== 0) && visitor(piece, at) === false) return;
    }
  }
  setHead(kind: number, head: Buffer, length: number): void {
    this.kind = kind;
    this.head = Buffer.from(head);
    if (length > this.length) this.body = Buffer.concat([this.body], length);
    this.changed();
  }
  setBits(offset: number, mask: number): void {
    this.body[offset] |= mask;
  }
  write(offset: number, bytes: Buffer): void {
    bytes.copy(this.body, offset);
    this.changed();
  }
  beginRepeatable(): void {}
  endRepeatable(): void {}
}

export type OracleValue =
  OracleBlob | OracleHash | OracleSet | OracleList | OracleSortedSet | OracleStream;

/** A deep copy, for COPY and RENAME. */
export function copyOf(value: OracleValue): OracleValue {
  let copy: OracleValue;
  if (value instanceof OracleHash) {
    copy = new OracleHash();
    copy.rows = new Map(value.rows);
    copy.timed = value.timed;
  } else if (value instanceof OracleSet) {
    copy = new OracleSet();
    copy.members = new Set(value.members);
    copy.isListed = value.isListed;
  } else if (value instanceof OracleList) {
    copy = new OracleList();
    copy.values = [...value.values];
  } else if (value instanceof OracleBlob) {
    copy = new OracleBlob();
    copy.setHead(value.kind, value.head, value.length);
    copy.write(0, value.body);
    copy.rows.rows = [...value.rows.rows];
  } else if (value instanceof OracleStream) {
    copy = new OracleStream();
    copy.rows = [...value.rows];
  } else {
    copy = new OracleSortedSet();
    copy.rows = [...value.rows];
  }
  copy.converted = value.converted;
  return copy;
}
