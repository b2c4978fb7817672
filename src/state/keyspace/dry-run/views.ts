/**
 * Views of collections that change nothing. Instead of a change, they load the pages that the
 * change would need, and charge the budget as the change will.
 * @module
 */

import { type Budget, price } from "../budget.ts";
import type { ByteStrings } from "../byte-strings.ts";
import type {
  FieldVisitor,
  HashView,
  ListView,
  MemberVisitor,
  PieceVisitor,
  ScoredVisitor,
  SetView,
  SortedSetView,
  StreamView,
  StringView,
  ValueFilter,
} from "../collections.ts";
import { chunkAt, chunkBytes, shortStringBytesMax } from "../pages/chunks.ts";
import { pageLimits } from "../pages/collection.ts";
import type { StoredHash } from "../types/hash.ts";
import type { StoredList } from "../types/list.ts";
import type { StoredSet } from "../types/set.ts";
import type { StoredSortedSet } from "../types/sorted-set.ts";
import type { StoredStream } from "../types/stream.ts";
import type { StoredString } from "../types/string.ts";
import type { CollectionView } from "../types/view.ts";
import type { DryRunChanges } from "./changes.ts";
import type { Pending } from "./renamed.ts";

/** Maximum number of elements that are loaded for pending writes. */
const aheadMax = 10_000;
const aheadInBothOrdersMax = 100;

interface Loadable {
  readonly length: number;
  /** @returns true if any page was not in memory. */
  readonly isResident: boolean;
  load(from: number, count: number): boolean;
}

/**
 * Loads the elements that will be removed. Queues are consumed from their ends, and each pending
 * write may first remove the same number of elements. If the farthest of these is in memory,
 * earlier calls have already loaded the nearer ones.
 */
function loadRemoved(view: Loadable, from: number, count: number, aheadWanted: number): void {
  if (view.isResident) return;
  view.load(from, count);
  const ahead = Math.min(aheadWanted, from === 0 ? view.length - count : from);
  if (ahead <= 0) return;
  const [first, farthest] = from === 0 ? [count, count + ahead - 1] : [from - ahead, from - ahead];
  if (view.load(farthest, 1)) view.load(first, ahead);
}

/** A view's key, and the state of the dry run. */
export interface DryRunKey {
  readonly name: string;
  readonly budget: Budget;
  readonly pending: Pending;
  readonly changes: DryRunChanges;
  /** Counts the key's record, once per request. */
  rewrite(): void;
}

class DryRunView<View extends CollectionView> {
  protected readonly view: View;
  protected readonly key: DryRunKey;

  constructor(view: View, key: DryRunKey) {
    this.view = view;
    this.key = key;
  }

  get length(): number {
    return this.view.length;
  }
  isFull(limit: number): boolean {
    return this.view.isFull(limit);
  }
  requireChangeBudget(count: number): void {
    this.view.requireChangeBudget(count);
  }
  requireRemovalBudget(count: number): void {
    this.view.requireRemovalBudget(count);
  }
  /** `reserve` has counted the elements, and a new value needs no pages. */
  fill(): void {}

  /**
   * Accounts for a change to one element. The parameters are the same as for
   * `CollectionView.countChange`.
   * @returns false if the view shows a value that the command has replaced.
   * @throws OverBudget
   */
  protected change(bytes: number, isAdjacent = false): boolean {
    const { key, view } = this;
    if (key.changes.replaces) return false;
    if (key.changes.find(key.name)?.isReplaced === true) view.countElement(bytes);
    else {
      key.rewrite();
      view.countChange(bytes, isAdjacent);
    }
    if (bytes >= 0) key.changes.growing(key.name).add(bytes, view.trees);
    key.budget.check();
    return true;
  }

  /** Notes whether an element is new. @returns its argument. */
  protected adds(isNew: boolean): boolean {
    this.key.changes.grows ||= isNew;
    return isNew;
  }

  /** Notes whether an element's value needs more pages of its own than before. */
  protected overwrites(value: Uint8Array, oldLength: () => number): void {
    if (this.key.changes.checksGrowth && value.length > pageLimits.fieldBytesMax)
      this.adds(value.length > oldLength());
  }

  /** Counts the removal of an element if it exists. */
  protected remove(exists: boolean): boolean {
    if (exists) this.change(-1);
    return exists;
  }

  /** Counts the removal of adjacent elements. @returns whether their pages are needed. */
  protected removeRange(from: number, count: number, isAdjacent: boolean): boolean {
    const { key, view } = this;
    const removed = Math.min(count, view.length - from);
    if (removed <= 0 || key.changes.replaces) return false;
    key.rewrite();
    view.countRemoval(removed, isAdjacent);
    key.budget.check();
    return !view.dropsAll(removed);
  }
}

export class DryRunString implements StringView {
  private readonly view: StoredString;
  private readonly key: DryRunKey;
  private readonly writeShort: (length: number) => void;

  /** @param writeShort - Accounts for a write to a string that is not chunked. */
  constructor(view: StoredString, key: DryRunKey, writeShort: (length: number) => void) {
    this.view = view;
    this.key = key;
    this.writeShort = writeShort;
  }

  get exists(): boolean {
    return this.view.exists;
  }
  get length(): number {
    return this.view.length;
  }
  read(from: number, to: number): Buffer {
    return this.view.read(from, to);
  }
  readPieces(from: number, to: number): Buffer[] {
    return this.view.readPieces(from, to);
  }
  visit(from: number, to: number, visitor: PieceVisitor): void {
    this.view.visit(from, to, visitor);
  }
  requireWriteBudget(count: number, end: number): void {
    this.view.requireWriteBudget(count, end);
  }
  write(offset: number, bytes: Uint8Array): void {
    const { name, budget, changes } = this.key;
    const end = offset + bytes.length;
    const length = Math.max(this.length, end, changes.find(name)?.bytes ?? 0);
    if (length <= shortStringBytesMax) this.writeShort(length);
    if (length <= shortStringBytesMax || changes.replaces) return;
    changes.grows ||= end > this.length;
    this.key.rewrite();
    const chunks = changes.chunksOf(name);
    const { size } = chunks;
    for (let at = chunkAt(offset); at < end; at += chunkBytes) chunks.add(at);
    budget.charge(price.change);
    budget.change((chunks.size - size) * chunkBytes);
    if (chunks.size > size) this.visit(chunkAt(offset), end, () => true);
    // A gap is counted for later commands, because BITOP fills it in.
    const carried = changes.growing(name);
    carried.bytes = Math.max(carried.bytes, end - this.length);
    budget.check();
  }
}

export class DryRunHash extends DryRunView<StoredHash> implements HashView {
  get(field: Uint8Array): Buffer | null {
    return this.view.get(field);
  }
  valueLength(field: Uint8Array): number {
    return this.view.valueLength(field);
  }
  visit(from: number, count: number, visitor: FieldVisitor, needsValue?: ValueFilter): void {
    this.view.visit(from, count, visitor, needsValue);
  }
  scan(cursor: bigint, count: number, visitor: FieldVisitor, needsValue?: ValueFilter): bigint {
    return this.view.scan(cursor, count, visitor, needsValue);
  }
  beginSets(): void {}
  get exists(): boolean {
    return this.view.exists;
  }
  get firstExpireAt(): number {
    return this.view.firstExpireAt;
  }
  expireAt(field: Uint8Array): number {
    return this.view.expireAt(field);
  }
  set(field: Uint8Array, value: Uint8Array, expireAt = 0): boolean {
    if (!this.change(field.length + value.length)) return true;
    const old = this.view.expireAt(field);
    if (old > 0 || expireAt > 0) {
      // The second tree changes in two places.
      this.change(field.length);
      this.change(-1);
    }
    if (expireAt > 0 || this.view.isTimed) this.view.load(field, expireAt);
    this.overwrites(value, () => this.view.valueLength(field));
    // A first expiry adds the field to the second tree.
    this.adds(old === 0 && expireAt > 0);
    return this.adds(old < 0);
  }
  delete(field: Uint8Array): boolean {
    const old = this.view.expireAt(field);
    if (this.remove(old > 0)) this.view.load(field, 0);
    return this.remove(old >= 0);
  }
}

export class DryRunSet extends DryRunView<StoredSet> implements SetView {
  has(member: Uint8Array): boolean {
    return this.view.has(member);
  }
  visit(from: number, count: number, visitor: MemberVisitor): void {
    this.view.visit(from, count, visitor);
  }
  scan(cursor: bigint, count: number, visitor: MemberVisitor): bigint {
    return this.view.scan(cursor, count, visitor);
  }
  keepsEncodingFor(count: number): boolean {
    return this.view.keepsEncodingFor(count);
  }
  beginAdds(): void {}
  add(member: Uint8Array): boolean {
    return !this.change(member.length) || this.adds(!this.view.has(member));
  }
  delete(member: Uint8Array): boolean {
    return this.remove(this.view.has(member));
  }
}

export class DryRunList extends DryRunView<StoredList> implements ListView {
  get(index: number): Buffer | null {
    return this.view.get(index);
  }
  visit(from: number, count: number, visitor: MemberVisitor, bytesMax?: number): void {
    this.view.visit(from, count, visitor, bytesMax);
  }
  visitBackwards(from: number, count: number, visitor: MemberVisitor, bytesMax?: number): void {
    this.view.visitBackwards(from, count, visitor, bytesMax);
  }
  search(wanted: Buffer, backwards: boolean, count: number, found: (at: number) => boolean): void {
    this.view.search(wanted, backwards, count, found);
  }
  set(index: number, value: Uint8Array): void {
    this.change(value.length);
    this.view.load(index, 1);
    this.overwrites(value, () => this.view.get(index)?.length ?? 0);
  }
  /** The element is inserted into the page of one of its neighbours. */
  insert(index: number, value: Uint8Array): void {
    const isAdjacent = index === 0 || index === this.length;
    this.adds(true);
    if (this.change(value.length, isAdjacent)) this.view.load(Math.max(0, index - 1), 2);
  }
  delete(index: number, count: number): void {
    if (!this.removeRange(index, count, index === 0 || index + count >= this.length)) return;
    const ahead = Math.min(this.key.pending.writes * count, aheadMax);
    loadRemoved(this.view, index, count, ahead);
  }
}

export class DryRunSortedSet extends DryRunView<StoredSortedSet> implements SortedSetView {
  score(member: Uint8Array): number {
    return this.view.score(member);
  }
  rank(member: Uint8Array): number {
    return this.view.rank(member);
  }
  countBelow(score: number, orEqual: boolean): number {
    return this.view.countBelow(score, orEqual);
  }
  countBelowMember(member: Uint8Array, orEqual: boolean): number {
    return this.view.countBelowMember(member, orEqual);
  }
  visit(from: number, count: number, visitor: ScoredVisitor): void {
    this.view.visit(from, count, visitor);
  }
  visitBackwards(from: number, count: number, visitor: ScoredVisitor): void {
    this.view.visitBackwards(from, count, visitor);
  }
  scan(cursor: bigint, count: number, visitor: ScoredVisitor): bigint {
    return this.view.scan(cursor, count, visitor);
  }
  set(member: Uint8Array, score: number): boolean {
    if (!this.change(member.length)) return true;
    const isNew = this.view.rank(member) < 0;
    this.view.countBefore(score, member);
    return this.adds(isNew);
  }
  delete(member: Uint8Array): boolean {
    return this.remove(this.view.rank(member) >= 0);
  }
  deleteRange(from: number, count: number): void {
    if (!this.removeRange(from, count, false)) return;
    const ahead = Math.min(this.key.pending.writes * count, aheadInBothOrdersMax);
    loadRemoved(this.view, from, count, ahead);
  }
}

export class DryRunStream extends DryRunView<StoredStream> implements StreamView {
  loadAhead(load: (taken: number) => number, part = ""): void {
    if (this.view.isResident) return;
    const { pendingRemovals } = this.key.changes;
    const name = `${this.key.name} ${part}`;
    pendingRemovals.add(name, load(pendingRemovals.of(name)));
  }
  holdName(length: number): void {
    this.view.holdName(length);
  }
  get(section: number, key: Uint8Array): Buffer | null {
    return this.view.get(section, key);
  }
  has(section: number, key: Uint8Array): boolean {
    return this.view.has(section, key);
  }
  countBelow(section: number, key: Uint8Array, orEqual?: boolean): number {
    return this.view.countBelow(section, key, orEqual);
  }
  visit(from: number, count: number, visitor: FieldVisitor): void {
    this.view.visit(from, count, visitor);
  }
  visitBackwards(from: number, count: number, visitor: FieldVisitor): void {
    this.view.visitBackwards(from, count, visitor);
  }
  set(section: number, key: Uint8Array, value: Uint8Array): boolean {
    return !this.change(key.length + value.length, true) || this.adds(!this.view.has(section, key));
  }
  visitKeys(from: number, count: number, visitor: MemberVisitor): void {
    this.view.visitKeys(from, count, visitor);
  }
  append(section: number, keys: ByteStrings, values: ByteStrings): void {
    for (let n = 0; n < keys.length; n++) this.set(section, keys.at(n), values.at(n));
  }
  deleteAll(section: number, keys: ByteStrings): void {
    for (let n = 0; n < keys.length; n++) this.delete(section, keys.at(n));
  }
  delete(section: number, key: Uint8Array): boolean {
    return this.remove(this.view.has(section, key));
  }
  deleteRange(from: number, count: number): void {
    if (this.removeRange(from, count, true)) this.view.load(from, count);
  }
}
