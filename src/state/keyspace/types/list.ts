/**
 * Lists.
 * @module
 */

import { commandPrice, price } from "../budget.ts";
import type { ByteStrings } from "../byte-strings.ts";
import type { ListView, MemberVisitor } from "../collections.ts";
import { treeKind } from "../pages/kinds.ts";
import type { Element } from "../pages/page/element.ts";
import { compareBytes } from "../pages/page/layout.ts";
import { Column } from "../pages/page/rows.ts";
import { countUnlike, endsAlike, screenedBytesMax } from "../pages/page/screening.ts";
import type { Skipper } from "../pages/tree/tree.ts";
import { typeList } from "../resident/resident.ts";
import { asBuffer, bytesOf, CollectionView } from "./view.ts";

const none = Buffer.alloc(0);

export class StoredList extends CollectionView implements ListView {
  readonly type = typeList;
  protected readonly newKind = treeKind.list;

  get(index: number): Buffer | null {
    if (index < 0 || index >= this.length) return null;
    this.chargeSearch(0);
    const element = this.collection.tree.at(index);
    this.chargeVisit(element);
    return bytesOf(element.value);
  }

  set(index: number, value: Uint8Array): void {
    this.beginChange(value.length);
    this.collection.tree.replaceAt(index, asBuffer(value), 0, value.length);
  }

  insert(index: number, value: Uint8Array): void {
    this.beginChange(value.length, index === 0 || index === this.length);
    this.collection.tree.insertAt(index, asBuffer(value), 0, value.length);
    this.keepOpen();
  }

  fill(members: ByteStrings): void {
    const prefixes = new Int32Array(members.length);
    const values = new Column(members);
    this.beginFill(members);
    this.collection.tree.appendAll({ order: null, prefixes, keys: null, values });
  }

  delete(index: number, count: number): void {
    if (count <= 0 || index >= this.length) return;
    const rest = this.length - index;
    if (!this.beginRemoval(Math.min(count, rest), index === 0 || count >= rest)) return;
    this.collection.tree.removeAt(index, count);
    this.endRemoval();
    this.keepOpen();
  }

  /**
   * Loads the pages of `count` elements, except the overflow pages of long values.
   * @returns true if any page was not in memory.
   */
  load(from: number, count: number): boolean {
    if (from >= this.length) return false;
    const { entries } = this.resident;
    const before = entries.count;
    this.visiting(({ tree }) => tree.loadLeaves(from, count));
    return entries.count > before;
  }

  visit(from: number, count: number, visitor: MemberVisitor, bytesMax = Infinity): void {
    if (from < this.length)
      this.visiting(({ tree }) => tree.walk(from, count, this.visitorOf(visitor, bytesMax)));
  }

  visitBackwards(from: number, count: number, visitor: MemberVisitor, bytesMax = Infinity): void {
    if (from < this.length)
      this.visiting(({ tree }) => tree.walkBack(from, count, this.visitorOf(visitor, bytesMax)));
  }

  search(wanted: Buffer, backwards: boolean, count: number, found: (at: number) => boolean): void {
    if (this.id === 0) return;
    const { budget } = this.resident;
    const step = backwards ? -1 : 1;
    const first = backwards ? this.length - 1 : 0;
    let position = first - step;
    // Skipping an element costs the same as rejecting it, so the charge does not depend on pages.
    const skip: Skipper = (buffer, view, page, slot, slots) => {
      const skipped = countUnlike(wanted, buffer, view, page, slot, slots, step);
      budget.charge(skipped * commandPrice.listScreening);
      position += skipped * step;
      return skipped;
    };
    const visit = (element: Element): boolean => {
      const { value } = element;
      budget.charge(commandPrice.listScreening);
      position += step;
      if (value.length !== wanted.length) return true;
      if (value.length <= screenedBytesMax && !endsAlike(wanted, value.buffer, value.end))
        return true;
      this.chargeVisit(element, price.copiedByte + price.examinedByte);
      const order = compareBytes(wanted, 0, wanted.length, value.buffer, value.start, value.end);
      return order !== 0 || found(position);
    };
    this.visiting(({ tree }) => {
      if (backwards) tree.walkBack(first, count, visit, skip);
      else tree.walk(first, count, visit, skip);
    });
  }

  private visitorOf(visitor: MemberVisitor, bytesMax: number): (element: Element) => unknown {
    return (element) => {
      const { value } = element;
      const isSkipped = value.length > bytesMax;
      this.chargeVisit(element, isSkipped ? 0 : price.copiedByte);
      if (isSkipped) return visitor(none, 0, value.length);
      return visitor(value.buffer, value.start, value.end);
    };
  }
}
