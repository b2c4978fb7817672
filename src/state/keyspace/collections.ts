/**
 * The elements of collections and the records of streams, as commands see them.
 * `Database.hash(key)` and the similar methods return a view of one key. A view of an absent key
 * has length 0. Its first element creates the key, and the key disappears with its last element.
 * The expiry is preserved.
 *
 * A view is valid until the end of the command, or until its key changes in another way (DEL,
 * RENAME, a second view of the same key). A returned Buffer and the positions that a visitor
 * receives are valid until the next call that changes data. A visitor must not change data. It ends
 * the visit by returning false.
 *
 * The order of elements is part of the replicated state. It never depends on which data is
 * resident.
 * @module
 */

import type { ByteStrings } from "./byte-strings.ts";
import type { Limited } from "./element-limit.ts";

/** Receives the element `buffer[start, end)`. */
export type MemberVisitor = (buffer: Buffer, start: number, end: number) => unknown;

export type ScoredVisitor = (buffer: Buffer, start: number, end: number, score: number) => unknown;

/** Receives a field and its value, which may be in different buffers. */
export type FieldVisitor = (
  field: Buffer,
  fieldStart: number,
  fieldEnd: number,
  value: Buffer,
  valueStart: number,
  valueEnd: number,
  /** The expiry of a hash field in ms since 1970, or 0 for none. */
  expireAt?: number,
) => unknown;

/**
 * Decides, based on a field's name, whether to load its long value. If not, an empty value is
 * passed.
 */
export type ValueFilter = (field: Buffer, start: number, end: number) => boolean;

/** Receives part of a string, and its offset in the string. */
export type PieceVisitor = (piece: Buffer, offset: number) => unknown;

/**
 * The bytes of a string. For a long string, only the parts that are accessed are charged. Ranges
 * are [from, to), and are clamped to the string.
 */
export interface StringView {
  readonly exists: boolean;
  /** The length is 0 if the key does not exist. */
  readonly length: number;
  /** Returns a view or a copy. The caller charges for the bytes that it uses. */
  read(from: number, to: number): Buffer;
  /** Like `read`, with the same cost and limits, but returns views instead of joining them. */
  readPieces(from: number, to: number): Buffer[];
  /** Visits a range in order. Memory use does not grow with the range. */
  visit(from: number, to: number, visitor: PieceVisitor): void;
  /**
   * Checks that the request can afford `count` short writes before the offset `end`. The check
   * before each command covers a single write. @throws OverBudget
   */
  requireWriteBudget(count: number, end: number): void;
  /**
   * Writes at an offset, and fills a gap before it with zeros. An absent key is created; the expiry
   * is kept. The key counts as changed, and its encoding becomes raw.
   * @param bytes - Must not be a view of this string. May be empty only if the offset is within the
   *   string.
   */
  write(offset: number, bytes: Uint8Array): void;
}

/**
 * A blob (pages/blob-root.ts). Each lookup of a byte and each visited chunk is charged. A command
 * checks the budget itself before its first change, with `blobChunkCost` for each chunk.
 */
export interface BlobView {
  /** The number of the value's type, or 0 if the key does not exist. */
  readonly kind: number;
  /** A view, which is empty if the key does not exist. */
  readonly head: Buffer;
  /** The length of the body. */
  readonly length: number;
  /**
   * A blob whose body has the length 0 may have ordered rows instead, once it exists. The key does
   * not disappear with the last of them. Their keys must be longer than one byte.
   */
  readonly rows: StreamView;
  /** Returns 0 beyond the body. */
  byteAt(offset: number): number;
  /** Visits the range [from, to) in order, and leaves out the chunks that hold only zeros. */
  visit(from: number, to: number, visitor: PieceVisitor): void;
  /**
   * Creates the key if it does not exist. The expiry is kept.
   * @param head - At most 65,535 bytes. Must not be a view of this blob.
   * @param length - The body can only grow, up to `blobBytesMax`. Its new bytes are zeros.
   */
  setHead(kind: number, head: Buffer, length: number): void;
  /** Sets the bits of `mask` in a byte of the body. */
  setBits(offset: number, mask: number): void;
  /** @param bytes - Must lie within the body, and must not be a view of this blob. */
  write(offset: number, bytes: Buffer): void;
  /**
   * Declares that a Redis replica can repeat the changes up to `endRepeatable` with this command,
   * the key, and the argument `buffer[start, end)`. No command of Redis changes only a head, so the
   * replica would otherwise get the whole value. Consecutive arguments may share a command.
   */
  beginRepeatable(command: string, buffer: Buffer, start: number, end: number): void;
  endRepeatable(): void;
}

/** Tells `HashView.set` to keep the field's current expiry. */
export const keptExpiry = -1;

interface Collection<Visitor> extends Limited {
  /** Number of elements, or 0 if the key does not exist. */
  readonly length: number;
  /** Visits up to `count` elements, starting at position `from`. */
  visit(from: number, count: number, visitor: Visitor): void;
  /**
   * Checks that the request can afford to change `count` elements at arbitrary positions. A command
   * whose arguments do not bound its changes calls it before the first one, and before its reply.
   * @throws OverBudget
   */
  requireChangeBudget(count: number): void;
  /** Checks that the request can afford to remove `count` adjacent elements. @throws OverBudget */
  requireRemovalBudget(count: number): void;
}

interface Fillable {
  /**
   * Creates a key with at least one element, with the same result as adding them one by one. Call
   * `Database.reserve` first. Except in a list, the members must be distinct.
   */
  fill(members: ByteStrings): void;
}

interface Scannable<Visitor> extends Collection<Visitor> {
  /**
   * One step of HSCAN, SSCAN or ZSCAN, with Redis's guarantees: an element that is present during
   * the whole iteration is visited at least once.
   * @param cursor - 0n starts the iteration.
   * @param count - Approximate number of elements. A collection in its compact encoding is visited
   *   as a whole.
   * @returns the next cursor, or 0n if the iteration is complete.
   */
  scan(cursor: bigint, count: number, visitor: Visitor): bigint;
}

/** A field whose expiry is at or before the database's time is absent. Times are ms since 1970. */
export interface HashView extends Scannable<FieldVisitor> {
  /** The key exists until a log entry removes its last field, even if `length` is 0. */
  readonly exists: boolean;
  /** The earliest expiry of any field, even one that has already passed, or 0 for none. */
  readonly firstExpireAt: number;
  visit(from: number, count: number, visitor: FieldVisitor, needsValue?: ValueFilter): void;
  scan(cursor: bigint, count: number, visitor: FieldVisitor, needsValue?: ValueFilter): bigint;
  /** Returns 0 if the field has no expiry, and -1 if there is no such field. */
  expireAt(field: Uint8Array): number;
  get(field: Uint8Array): Buffer | null;
  /** Length of the field's value in bytes, or -1 if there is no such field. */
  valueLength(field: Uint8Array): number;
  /** Call before a series of changes, with the length of the longest field or value. */
  beginSets(bytesMax: number): void;
  /**
   * @param expireAt - A time, `keptExpiry`, or 0 (the default) for no expiry.
   * @returns whether the field is new.
   */
  set(field: Uint8Array, value: Uint8Array, expireAt?: number): boolean;
  /**
   * Fills an absent key with at least one field. Call `Database.reserve` first.
   * @param fields - Distinct. Their scores are their expiries; a missing score or 0 means none.
   */
  fill(fields: ByteStrings, values: ByteStrings): void;
  /** @returns whether the field existed. */
  delete(field: Uint8Array): boolean;
}

export interface SetView extends Scannable<MemberVisitor>, Fillable {
  has(member: Uint8Array): boolean;
  /**
   * Chooses the encoding before `count` members are added, as Redis does. The caller must call
   * `add` afterwards.
   * @param hasText - If true, a new set does not start as an integer set.
   */
  beginAdds(count: number, hasText: boolean): void;
  /** True if `beginAdds` changes nothing in this set, which must exist. */
  keepsEncodingFor(count: number): boolean;
  /** @returns whether the member is new. */
  add(member: Uint8Array): boolean;
  /** @returns whether the member existed. */
  delete(member: Uint8Array): boolean;
}

/** Positions are zero-based and must be less than `length`, except in `insert`. */
export interface ListView extends Collection<MemberVisitor>, Fillable {
  get(index: number): Buffer | null;
  set(index: number, value: Uint8Array): void;
  /** Inserts before the element at `index`. If `index` equals `length`, the element is appended. */
  insert(index: number, value: Uint8Array): void;
  /** Removes `count` elements starting at `index`. */
  delete(index: number, count: number): void;
  /**
   * Compares `count` elements with `wanted`, starting at the head or at the tail.
   * @param found - Receives the position of each equal element. Returns false to end the search.
   */
  search(wanted: Buffer, backwards: boolean, count: number, found: (at: number) => boolean): void;
  /** @param bytesMax - For a longer element, the visitor may use only its length, `end - start`. */
  visit(from: number, count: number, visitor: MemberVisitor, bytesMax?: number): void;
  /** Visits `count` elements in reverse order, starting at position `from`. */
  visitBackwards(from: number, count: number, visitor: MemberVisitor, bytesMax?: number): void;
}

/** Ordered by score, then by the bytes of the member. */
export interface SortedSetView extends Scannable<ScoredVisitor>, Fillable {
  /** Returns NaN if there is no such member. */
  score(member: Uint8Array): number;
  /** @param score - Must not be NaN. @returns whether the member is new. */
  set(member: Uint8Array, score: number): boolean;
  /** @returns whether the member existed. */
  delete(member: Uint8Array): boolean;
  /** Zero-based position of a member, or -1 if there is no such member. */
  rank(member: Uint8Array): number;
  /** Number of elements with a lower score, or with a lower or equal score if `orEqual` is set. */
  countBelow(score: number, orEqual: boolean): number;
  /**
   * Like the previous method, but compares members. All scores must be equal, as for ZRANGEBYLEX.
   */
  countBelowMember(member: Uint8Array, orEqual: boolean): number;
  /** Removes `count` elements starting at position `from`. */
  deleteRange(from: number, count: number): void;
  /** Visits `count` elements in reverse order, starting at position `from`. */
  visitBackwards(from: number, count: number, visitor: ScoredVisitor): void;
}

/**
 * The records of a stream, ordered by section and then by the bytes of their key. The module
 * src/state/keyspace/streams gives them their meaning. An empty stream has one record, so its key
 * exists.
 */
export interface StreamView extends Collection<FieldVisitor> {
  /**
   * Present only in a dry run that may need pages from the store. Call this for a write that
   * consumes the first records of a sequence, because pending writes may consume earlier records
   * first.
   * @param load - Receives the number of records that pending writes consume, and reads the ones
   *   after them. Returns the number that this write consumes.
   * @param part - Identifies the records, if the tree has several such sequences.
   */
  loadAhead?(load: (taken: number) => number, part?: string): void;
  /** Counts a copy of a name that the command keeps. @throws OverBudget if it may be stopped. */
  holdName?(length: number): void;
  /** Does not read the value. */
  has(section: number, key: Uint8Array): boolean;
  get(section: number, key: Uint8Array): Buffer | null;
  /** @returns whether the record is new. */
  set(section: number, key: Uint8Array, value: Uint8Array): boolean;
  /** Adds records whose keys ascend, and follow those of all existing records. */
  append(section: number, keys: ByteStrings, values: ByteStrings): void;
  /** Like `visit`, but passes only the keys, and neither loads nor charges for the values. */
  visitKeys(from: number, count: number, visitor: MemberVisitor): void;
  /** @returns whether the record existed. */
  delete(section: number, key: Uint8Array): boolean;
  /**
   * Removes existing records, which must not include the stream's last remaining record. Their keys
   * must be in ascending order.
   */
  deleteAll(section: number, keys: ByteStrings): void;
  /** Number of records before this key. If `orEqual` is set, a record with this key is included. */
  countBelow(section: number, key: Uint8Array, orEqual?: boolean): number;
  /** Removes `count` records starting at position `from`. */
  deleteRange(from: number, count: number): void;
  /** Visits `count` records in reverse order, starting at position `from`. */
  visitBackwards(from: number, count: number, visitor: FieldVisitor): void;
}

/**
 * Classes of keyspace events, with the letters of `notify-keyspace-events`: g generic, $ string, l
 * list, s set, h hash, z sorted set, t stream, x expired, e evicted, m miss, n new key, d module, o
 * overwritten, c type changed. "f" is not a class: a listener that wants it gets the fields of
 * hashes.
 */
export type EventClass =
  "g" | "$" | "l" | "s" | "h" | "z" | "t" | "x" | "e" | "m" | "n" | "d" | "o" | "c" | "f";
