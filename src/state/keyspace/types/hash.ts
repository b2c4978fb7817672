/**
 * Hashes. A small one keeps its fields in insertion order, like a Redis listpack. A larger one is
 * ordered by the hashes of its fields.
 *
 * A hash is called "timed" once any of its fields has had an expiry. If it has several pages, a
 * second tree orders those fields by expiry. Hazard: commands treat an expired field as absent, but
 * only a log entry may remove it. See docs/design/value-types.md#field-expiry.
 * @module
 */

import { price, sortingUnits } from "../budget.ts";
import { type ByteStrings, Slices } from "../byte-strings.ts";
import { type FieldVisitor, type HashView, keptExpiry, type ValueFilter } from "../collections.ts";
import { toHashOrder } from "../pages/convert.ts";
import {
  expiryIn,
  fieldHeaderBytes,
  headerBytesOf,
  isLongValue,
  needsHeader,
  storedValue,
} from "../pages/field-value.ts";
import { treeKind } from "../pages/kinds.ts";
import { memberOffset, scoreOf } from "../pages/order.ts";
import type { Element } from "../pages/page/element.ts";
import { Column } from "../pages/page/rows.ts";
import { scan } from "../pages/scan.ts";
import { flag } from "../resident/entries.ts";
import { typeHash } from "../resident/resident.ts";
import { asBuffer, bytesOf, CollectionView } from "./view.ts";

const none = Buffer.alloc(0);

const expiryOf = ({ value }: Element): number => expiryIn(value.buffer, value.start, value.end);
const offsetOf = ({ value }: Element): number =>
  headerBytesOf(value.buffer, value.start, value.end);

/** Applies `storedValue` to each value. @param expiries - Empty if no field has one. */
function storedValues(values: ByteStrings, expiries: readonly number[]): Slices {
  const stored = new Slices();
  for (let n = 0; n < values.length; n++) {
    const expireAt = n < expiries.length ? expiries[n] : 0;
    if (needsHeader(values.bufferOf(n), values.starts[n], values.ends[n], expireAt))
      stored.add(storedValue(values.at(n), expireAt));
    else stored.addFrom(values, n);
  }
  return stored;
}

export class StoredHash extends CollectionView implements HashView {
  readonly type = typeHash;
  protected readonly newKind = treeKind.compactHash;
  /** See `shownPositions` and `duePositions`. Null after a change. */
  private positions: number[] | null = null;
  /** The earliest expiry that this view has reported to the index of timed hashes. */
  private indexedAt = Number.POSITIVE_INFINITY;

  override open(keyspace: number, key: Buffer, id: number, nowMs: number): void {
    super.open(keyspace, key, id, nowMs);
    this.positions = null;
    this.indexedAt = Number.POSITIVE_INFINITY;
  }

  get isTimed(): boolean {
    return this.id !== 0 && (this.resident.entries.flags(this.id) & flag.timed) !== 0;
  }

  private isDue(expireAt: number): boolean {
    return expireAt !== 0 && this.resident.hasPassed(expireAt, this.nowMs);
  }

  get exists(): boolean {
    return this.id !== 0;
  }

  override get length(): number {
    if (!this.isTimed) return super.length;
    return this.collection.isSinglePage ? this.shownPositions.length : super.length - this.dueCount;
  }

  /** Seeks to a field, even if it has expired. */
  private findStored(field: Buffer): boolean {
    if (this.id === 0) return false;
    const { tree } = this.collection;
    return tree.find(this.hashOf(field), field, 0, field.length);
  }

  expireAt(field: Uint8Array): number {
    this.chargeSearch(field.length);
    if (!this.findStored(asBuffer(field))) return -1;
    const expireAt = this.isTimed ? expiryOf(this.collection.tree.element) : 0;
    return this.isDue(expireAt) ? -1 : expireAt;
  }

  get(field: Uint8Array): Buffer | null {
    if (this.expireAt(field) < 0) return null;
    const { element } = this.collection.tree;
    this.chargeVisit(element);
    return bytesOf(element.value, offsetOf(element));
  }

  valueLength(field: Uint8Array): number {
    this.chargeSearch(field.length);
    if (!this.findStored(asBuffer(field))) return -1;
    const { element } = this.collection.tree;
    const { length } = element.value;
    if (isLongValue(length) && !this.mayHaveDue) return length - fieldHeaderBytes;
    return this.isDue(expiryOf(element)) ? -1 : length - offsetOf(element);
  }

  /** If true, the field's value must be read to determine whether the field exists. */
  private get mayHaveDue(): boolean {
    return this.isTimed && (this.collection.isSinglePage || this.dueCount > 0);
  }

  /**
   * Converts the hash up front if the changes will require it, which is faster than converting it
   * midway.
   */
  beginSets(bytesMax: number): void {
    if (bytesMax <= this.limits.hashValue || this.isConverted) return;
    this.beginChange(-1);
    this.convert();
  }

  set(field: Uint8Array, value: Uint8Array, expireAt = 0): boolean {
    const name = asBuffer(field);
    this.chargeSearch(name.length);
    this.beginChange(name.length + value.length);
    if (Math.max(name.length, value.length) > this.limits.hashValue) this.convert();
    if (expireAt > 0 || this.isTimed) return this.setTimed(name, asBuffer(value), expireAt);
    return this.store(name, storedValue(asBuffer(value), 0));
  }

  fill(fields: ByteStrings, values: ByteStrings): void {
    const { length, scores: expiries } = fields;
    if (length <= this.limits.hashEntries) {
      for (let n = 0; n < length; n++) if (!expiries[n]) this.set(fields.at(n), values.at(n));
      // Among fields with the same expiry, a small hash shows the newest first.
      for (let n = expiries.length - 1; n >= 0; n--)
        if (expiries[n] > 0) this.set(fields.at(n), values.at(n), expiries[n]);
      return;
    }
    this.beginFill(fields, values);
    this.convert();
    const { hashes, order } = fields.hashOrder(this.shared.secret);
    const keys = new Column(fields);
    const stored = new Column(storedValues(values, expiries));
    this.collection.tree.appendAll({ order, prefixes: hashes, keys, values: stored });
    this.fillExpiries(fields);
  }

  /** Marks a hash as timed and builds its second tree, if any of the filled fields expires. */
  private fillExpiries(fields: ByteStrings): void {
    const timed = new Slices();
    for (let n = 0; n < fields.scores.length; n++) {
      if (fields.scores[n] === 0) continue;
      timed.addFrom(fields, n);
      timed.scores.push(fields.scores[n]);
    }
    if (timed.length === 0) return;
    const { length, scores } = timed;
    this.markTimed();
    this.resident.budget.change(length * fieldHeaderBytes);
    if (!this.collection.isSinglePage) {
      for (let n = 0; n < length; n++) this.countElement(memberOffset + timed.lengthOf(n));
      this.appendByScore(timed);
    }
    this.indexedAt = scores.reduce((first, expireAt) => Math.min(first, expireAt));
    this.shared.owner.timedHashes.lower(this.keyspace, this.key, this.indexedAt);
  }

  private store(name: Buffer, stored: Buffer): boolean {
    const { tree } = this.collection;
    const isNew = tree.set(this.hashOf(name), name, 0, name.length, stored, 0, stored.length);
    if (tree.count > this.limits.hashEntries || this.isOversized) this.convert();
    return isNew;
  }

  private setTimed(name: Buffer, value: Buffer, wanted: number): boolean {
    this.markTimed();
    const { collection } = this;
    const old = this.findStored(name) ? expiryOf(collection.tree.element) : -1;
    const isNew = old < 0 || this.isDue(old);
    if (old > 0 && isNew) this.shared.owner.timedHashes.expired(this.keyspace, this.key, [name]);
    const expireAt = wanted !== keptExpiry ? wanted : isNew ? 0 : old;
    const moves = wanted > 0 || expireAt !== Math.max(0, old);
    // In Redis, a listpack field moves when its expiry changes.
    if (moves && old >= 0 && !this.isConverted) collection.tree.removeFound();
    if (moves && old > 0) this.changeTimes(name, old, "remove");
    if (moves && expireAt > 0) this.changeTimes(name, expireAt, "add");
    if (expireAt > 0) this.resident.budget.change(fieldHeaderBytes);
    this.store(name, storedValue(value, expireAt));
    this.fillTimes();
    this.positions = null;
    if (expireAt > 0 && expireAt < this.indexedAt) {
      this.indexedAt = expireAt;
      this.shared.owner.timedHashes.lower(this.keyspace, this.key, expireAt);
    }
    return isNew;
  }

  private markTimed(): void {
    if (this.isTimed) return;
    const { entries } = this.resident;
    entries.setFlags(this.id, entries.flags(this.id) | flag.timed);
    if (!this.collection.isSinglePage) this.collection.addSecondTree(treeKind.scores);
  }

  /** Has no effect on a single page, which has no second tree. */
  private changeTimes(name: Buffer, expireAt: number, change: "add" | "remove"): void {
    const { scores, isSinglePage } = this.collection;
    if (isSinglePage) return;
    const { number: sortKey } = this.shared;
    this.countChange(change === "add" ? memberOffset + name.length : -1);
    sortKey.setScore(expireAt, name);
    if (change === "add") scores.set(sortKey.prefix, sortKey.bytes, 0, sortKey.end);
    else scores.remove(sortKey.prefix, sortKey.bytes, 0, sortKey.end);
  }

  /** Builds the second tree of a timed hash that has just outgrown its single page. */
  private fillTimes(): void {
    const { collection } = this;
    if (!this.isTimed || collection.isSinglePage || collection.hasSecondTree) return;
    const timed: [Buffer, number][] = [];
    collection.tree.walk(0, collection.tree.count, (element) => {
      const expireAt = expiryOf(element);
      if (expireAt > 0) timed.push([Buffer.from(bytesOf(element.key)), expireAt]);
    });
    collection.addSecondTree(treeKind.scores);
    for (const [name, expireAt] of timed) this.changeTimes(name, expireAt, "add");
  }

  private convert(): void {
    if (this.isConverted) return;
    toHashOrder(this.collection, this.shared.secret);
    this.setConverted();
    this.fillTimes();
    this.positions = null;
  }

  delete(field: Uint8Array): boolean {
    const expireAt = this.expireAt(field);
    if (expireAt >= 0) this.removeFound(asBuffer(field), expireAt);
    return expireAt >= 0;
  }

  private removeFound(name: Buffer, expireAt: number): void {
    this.beginChange(-1);
    this.collection.tree.removeFound();
    if (expireAt > 0) this.changeTimes(name, expireAt, "remove");
    this.positions = null;
    this.endRemoval();
  }

  get firstExpireAt(): number {
    if (!this.isTimed) return 0;
    const { tree, scores, isSinglePage } = this.collection;
    if (!isSinglePage) return scores.count === 0 ? 0 : scoreOf(scores.at(0));
    let first = Number.POSITIVE_INFINITY;
    tree.walk(0, tree.count, (element) => {
      first = Math.min(first, expiryOf(element) || first);
    });
    return Number.isFinite(first) ? first : 0;
  }

  /** Number of expired fields in a hash with pages. */
  private get dueCount(): number {
    const { scores } = this.collection;
    if (scores.count === 0) return 0;
    const { number: sortKey } = this.shared;
    sortKey.setAfterScore(this.nowMs);
    scores.find(sortKey.prefix, sortKey.bytes, 0, sortKey.end);
    const { position } = scores;
    const { execution } = this.resident;
    if (execution.horizonMs !== 0 && position < scores.count)
      execution.checkDeadline(scoreOf(scores.at(position)));
    return position;
  }

  /** Returns copies of the names of up to `max` expired fields. */
  dueFields(max: number): Buffer[] {
    const names: Buffer[] = [];
    if (!this.isTimed) return names;
    const { tree, scores, isSinglePage } = this.collection;
    const add = (element: Element): boolean => {
      this.resident.budget.charge(price.kept + element.key.length * price.copiedByte);
      return names.push(Buffer.from(bytesOf(element.key, isSinglePage ? 0 : memberOffset))) < max;
    };
    if (isSinglePage) tree.walk(0, tree.count, (one) => !this.isDue(expiryOf(one)) || add(one));
    else scores.walk(0, this.dueCount, add);
    return names;
  }

  /** Removes up to `max` expired fields. @returns their names. */
  removeDue(max: number): Buffer[] {
    const names = this.dueFields(max);
    for (const name of names)
      if (this.findStored(name)) this.removeFound(name, expiryOf(this.collection.tree.element));
    return names;
  }

  /**
   * Loads the pages that a change to this field needs. The parameters are the same as for `set`.
   */
  load(field: Uint8Array, expireAt: number): void {
    const name = asBuffer(field);
    const old = this.findStored(name) && this.isTimed ? expiryOf(this.collection.tree.element) : 0;
    if (old === 0 && expireAt <= 0) return;
    this.shared.owner.timedHashes.load(this.keyspace, this.key, Math.max(old, expireAt));
    if (this.id === 0 || this.collection.scores.count === 0) return;
    const { number: sortKey } = this.shared;
    for (const time of [old, expireAt].filter((one) => one > 0)) {
      sortKey.setScore(time, name);
      this.collection.scores.find(sortKey.prefix, sortKey.bytes, 0, sortKey.end);
    }
  }

  /** Loads the whole second tree. */
  loadTimes(): void {
    this.visiting(({ scores }) => scores.walk(0, scores.count, ({ key }) => key.buffer));
  }

  /**
   * The positions of the unexpired fields of a single-page timed hash, in Redis's order: by expiry,
   * newest first among equal expiries, followed by the fields without an expiry.
   */
  private get shownPositions(): readonly number[] {
    if (this.positions !== null) return this.positions;
    const { tree } = this.collection;
    const times: number[] = [];
    this.resident.budget.charge(sortingUnits(tree.count, 0));
    tree.walk(0, tree.count, (element) => void times.push(expiryOf(element)));
    const all = [...times.keys()];
    const timed = all.filter((n) => times[n] !== 0 && !this.isDue(times[n]));
    timed.sort((one, other) => times[one] - times[other] || other - one);
    this.positions = [...timed, ...all.filter((n) => times[n] === 0)];
    return this.positions;
  }

  /** The positions of the expired fields of a hash with pages, in ascending order. */
  private get duePositions(): readonly number[] {
    this.positions ??= this.dueFields(Number.POSITIVE_INFINITY)
      .map((name) => {
        this.chargeSearch(name.length);
        this.findStored(name);
        return this.collection.tree.position;
      })
      .sort((one, other) => one - other);
    return this.positions;
  }

  /** Maps a `position` as commands see it to the field's position in the tree. */
  private storedPosition(position: number): number {
    const due = position === 0 ? [] : this.duePositions;
    let low = 0;
    let high = due.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (due[middle] - middle <= position) low = middle + 1;
      else high = middle;
    }
    return position + low;
  }

  /** Passes up to `count` fields to `visitor`, skipping expired ones. */
  private shown(visitor: FieldVisitor, count: number, needsValue?: ValueFilter) {
    let left = count;
    const filter = needsValue === undefined || this.mayHaveDue ? null : needsValue;
    return (element: Element): boolean => {
      const { key, value } = element;
      if (filter !== null && isLongValue(value.length) && !filter(key.buffer, key.start, key.end)) {
        this.resident.budget.charge(price.visit + key.length * price.copiedByte);
        return visitor(key.buffer, key.start, key.end, none, 0, 0) !== false && --left > 0;
      }
      this.chargeVisit(element);
      const { buffer, start, end } = value;
      const expireAt = expiryIn(buffer, start, end);
      if (this.isDue(expireAt)) return true;
      const from = start + headerBytesOf(buffer, start, end);
      const goesOn = visitor(key.buffer, key.start, key.end, buffer, from, end, expireAt);
      return goesOn !== false && --left > 0;
    };
  }

  visit(from: number, count: number, visitor: FieldVisitor, needsValue?: ValueFilter): void {
    if (count <= 0 || from >= this.length) return;
    const visit = this.shown(visitor, count, needsValue);
    this.visiting(({ tree, isSinglePage }) => {
      if (!this.isTimed) tree.walk(from, count, visit);
      else if (!isSinglePage) tree.walk(this.storedPosition(from), tree.count, visit);
      else
        for (const at of this.shownPositions.slice(from, from + count))
          if (!visit(tree.at(at))) break;
    });
  }

  scan(cursor: bigint, count: number, visitor: FieldVisitor, needsValue?: ValueFilter): bigint {
    if (this.id === 0) return 0n;
    if (this.collection.isSinglePage) {
      this.visit(0, this.length, visitor);
      return 0n;
    }
    const visit = this.shown(visitor, Number.POSITIVE_INFINITY, needsValue);
    return this.visiting((collection) => BigInt(scan(collection, Number(cursor), count, visit)));
  }
}
