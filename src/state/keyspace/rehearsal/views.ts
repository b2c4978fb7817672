/**
 * Views of collections that change nothing. Instead of a change, they load the pages that the
 * change would need, and count those that it would make dirty.
 * @module
 */
import type {
  FieldVisitor,
  HashView,
  ListView,
  MemberVisitor,
  ScoredVisitor,
  SetView,
  SortedSetView,
  StreamView,
} from "../collections.ts";
import { scatteredBytes } from "../types/changed-pages.ts";
import type { StoredHash } from "../types/hash.ts";
import type { StoredList } from "../types/list.ts";
import type { StoredSet } from "../types/set.ts";
import type { StoredSortedSet } from "../types/sorted-set.ts";
import type { StoredStream } from "../types/stream.ts";
import type { CollectionView } from "../types/view.ts";
import type { RehearsedChanges } from "./changes.ts";
import type { Pending } from "./renamed.ts";

/** Most elements that are loaded for pending writes. */
const aheadMax = 10_000;
const aheadInBothOrdersMax = 100;
/** Size of the record of a deleted page, compared with the page. */
const deletedShare = 1 / 16;

interface Loadable {
  readonly length: number;
  /** @returns whether a page was not in memory. */
  load(from: number, count: number): boolean;
}

/**
 * Loads the elements that will be removed. Queues are used at their ends, and each pending write
 * may remove as many elements before. If the farthest of them is in memory, earlier calls have
 * loaded those before it.
 */
function loadRemoved(view: Loadable, from: number, count: number, aheadWanted: number): void {
  view.load(from, count);
  const ahead = Math.min(aheadWanted, from === 0 ? view.length - count : from);
  if (ahead <= 0) return;
  const [first, farthest] = from === 0 ? [count, count + ahead - 1] : [from - ahead, from - ahead];
  if (view.load(farthest, 1)) view.load(first, ahead);
}

class RehearsedView<View extends CollectionView> {
  protected readonly view: View;
  protected readonly pending: Pending;
  protected readonly changes: RehearsedChanges;
  /** Bytes of pages that were counted for this collection. */
  private counted = 0;

  constructor(view: View, pending: Pending, changes: RehearsedChanges) {
    this.view = view;
    this.pending = pending;
    this.changes = changes;
  }

  get length(): number {
    return this.view.length;
  }

  /** Counts changes of elements at any places. */
  protected change(elements: number): void {
    const { changes, view } = this;
    const bytes = Math.min(elements * scatteredBytes, view.pagesBytes - this.counted);
    if (changes.replaces || bytes <= 0) return;
    this.counted += bytes;
    changes.add(bytes);
  }

  /** Counts the removal of an element if it exists. */
  protected remove(exists: boolean): boolean {
    if (exists) this.change(1);
    return exists;
  }

  /** Counts the removal of neighbours. Each of their pages leaves a short record behind. */
  protected removeRange(elements: number): void {
    const { length, pagesBytes } = this.view;
    this.change(1);
    if (length > 0) this.changes.add(pagesBytes * deletedShare * Math.min(1, elements / length));
  }
}

export class RehearsedHash extends RehearsedView<StoredHash> implements HashView {
  get(field: Uint8Array): Buffer | null {
    return this.view.get(field);
  }
  valueLength(field: Uint8Array): number {
    return this.view.valueLength(field);
  }
  visit(from: number, count: number, visitor: FieldVisitor): void {
    this.view.visit(from, count, visitor);
  }
  scan(cursor: bigint, count: number, visitor: FieldVisitor): bigint {
    return this.view.scan(cursor, count, visitor);
  }
  beginSets(): void {}
  set(field: Uint8Array): boolean {
    this.change(1);
    return this.view.valueLength(field) < 0;
  }
  delete(field: Uint8Array): boolean {
    return this.remove(this.view.valueLength(field) >= 0);
  }
}

export class RehearsedSet extends RehearsedView<StoredSet> implements SetView {
  has(member: Uint8Array): boolean {
    return this.view.has(member);
  }
  visit(from: number, count: number, visitor: MemberVisitor): void {
    this.view.visit(from, count, visitor);
  }
  scan(cursor: bigint, count: number, visitor: MemberVisitor): bigint {
    return this.view.scan(cursor, count, visitor);
  }
  add(member: Uint8Array): boolean {
    this.change(1);
    this.changes.add(member.length);
    return !this.view.has(member);
  }
  delete(member: Uint8Array): boolean {
    return this.remove(this.view.has(member));
  }
}

export class RehearsedList extends RehearsedView<StoredList> implements ListView {
  get(index: number): Buffer | null {
    return this.view.get(index);
  }
  visit(from: number, count: number, visitor: MemberVisitor): void {
    this.view.visit(from, count, visitor);
  }
  visitBackwards(from: number, count: number, visitor: MemberVisitor): void {
    this.view.visitBackwards(from, count, visitor);
  }
  set(index: number): void {
    this.change(1);
    this.view.load(index, 1);
  }
  /** The element goes to the page of one of its neighbours. */
  insert(index: number, value: Uint8Array): void {
    this.changes.add(value.length);
    this.view.load(Math.max(0, index - 1), 2);
  }
  delete(index: number, count: number): void {
    this.removeRange(count);
    const ahead = Math.min(this.pending.writes * count, aheadMax);
    loadRemoved(this.view, index, count, ahead);
  }
}

export class RehearsedSortedSet extends RehearsedView<StoredSortedSet> implements SortedSetView {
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
    this.change(1);
    this.changes.add(2 * member.length);
    const isNew = this.view.rank(member) < 0;
    this.view.countBefore(score, member);
    return isNew;
  }
  delete(member: Uint8Array): boolean {
    return this.remove(this.view.rank(member) >= 0);
  }
  deleteRange(from: number, count: number): void {
    // The members are neighbours in only one of the two trees.
    this.change(count);
    const ahead = Math.min(this.pending.writes * count, aheadInBothOrdersMax);
    loadRemoved(this.view, from, count, ahead);
  }
}

const visited = (): boolean => true;

export class RehearsedStream extends RehearsedView<StoredStream> implements StreamView {
  get(section: number, key: Uint8Array): Buffer | null {
    return this.view.get(section, key);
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
  set(section: number, key: Uint8Array): boolean {
    return this.view.get(section, key) === null;
  }
  delete(section: number, key: Uint8Array): boolean {
    return this.remove(this.view.get(section, key) !== null);
  }
  deleteRange(from: number, count: number): void {
    this.removeRange(count);
    this.view.visit(from, count, visited);
  }
}
