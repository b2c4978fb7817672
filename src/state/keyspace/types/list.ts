/**
 * Lists.
 * @module
 */
import { price } from "../budget.ts";
import type { ListView, MemberVisitor } from "../collections.ts";
import type { Members } from "../members.ts";
import { treeKind } from "../pages/kinds.ts";
import type { Element } from "../pages/page/element.ts";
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

  fill(members: Members): void {
    const { length, bytes, starts, ends } = members;
    this.beginFill(members);
    this.collection.tree.appendAll(length, (n, item) => item.setItem(bytes, starts[n], ends[n]));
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
    this.visiting(({ tree }) => tree.walk(from, count, () => true));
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
