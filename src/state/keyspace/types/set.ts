/**
 * Sets. A small set of integers is in numeric order, like the intset of Redis. Any other set is
 * ordered by the hashes of its members.
 * @module
 */
import type { MemberVisitor, SetView } from "../collections.ts";
import { toHashOrder } from "../pages/convert.ts";
import { treeKind } from "../pages/kinds.ts";
import { memberOffset } from "../pages/order.ts";
import type { Element } from "../pages/page/element.ts";
import { scan } from "../pages/scan.ts";
import { typeSet } from "../resident/resident.ts";
import { asBuffer, CollectionView } from "./view.ts";

export class StoredSet extends CollectionView implements SetView {
  readonly type = typeSet;
  protected readonly newKind = treeKind.compactSet;

  has(member: Uint8Array): boolean {
    this.chargeSearch(member.length);
    if (this.id === 0) return false;
    const bytes = asBuffer(member);
    const { tree } = this.collection;
    if (this.isConverted) return tree.find(this.hashOf(bytes), bytes, 0, bytes.length);
    const { number } = this.shared;
    return number.setInteger(bytes) && tree.find(number.prefix, number.bytes, 0, number.end);
  }

  add(member: Uint8Array): boolean {
    if (this.has(member)) return false;
    const bytes = asBuffer(member);
    this.beginChange(bytes.length);
    const { collection } = this;
    const { number } = this.shared;
    const isInteger = !this.isConverted && number.setInteger(bytes);
    if (isInteger) {
      collection.tree.set(number.prefix, number.bytes, 0, number.end);
      if (collection.tree.count > this.limits.intsetEntries) this.convert();
      return true;
    }
    if (!this.isConverted) this.convert();
    collection.tree.set(this.hashOf(bytes), bytes, 0, bytes.length);
    return true;
  }

  private convert(): void {
    toHashOrder(this.collection, this.shared.secret);
    this.setConverted();
  }

  delete(member: Uint8Array): boolean {
    if (!this.has(member)) return false;
    this.beginChange(-1);
    this.collection.tree.removeFound();
    this.endRemoval();
    return true;
  }

  visit(from: number, count: number, visitor: MemberVisitor): void {
    if (from < this.length)
      this.visiting(({ tree }) => tree.walk(from, count, this.visitorOf(visitor)));
  }

  scan(cursor: bigint, count: number, visitor: MemberVisitor): bigint {
    if (this.id === 0) return 0n;
    const visit = this.visitorOf(visitor);
    return this.visiting((collection) => BigInt(scan(collection, Number(cursor), count, visit)));
  }

  private visitorOf(visitor: MemberVisitor): (element: Element) => unknown {
    const offset = this.isConverted ? 0 : memberOffset;
    return (element) => {
      this.chargeVisit(element);
      const { key } = element;
      return visitor(key.buffer, key.start + offset, key.end);
    };
  }
}
