/**
 * Sets, in Redis's three encodings. A small set of integers is in numeric order (intset). Another
 * small set preserves insertion order (listpack). A larger one is ordered by the hashes of its
 * members.
 * @module
 */

import type { ByteStrings } from "../byte-strings.ts";
import type { MemberVisitor, SetView } from "../collections.ts";
import { toHashOrder, toListedSet } from "../pages/convert.ts";
import { treeKind } from "../pages/kinds.ts";
import { memberOffset } from "../pages/order.ts";
import type { Element } from "../pages/page/element.ts";
import { Column } from "../pages/page/rows.ts";
import { scan } from "../pages/scan.ts";
import { typeSet } from "../resident/resident.ts";
import { asBuffer, CollectionView } from "./view.ts";

export class StoredSet extends CollectionView implements SetView {
  readonly type = typeSet;
  protected readonly newKind = treeKind.compactSet;

  private get isIntset(): boolean {
    return this.id === 0 || this.collection.tree.kind === treeKind.compactSet;
  }

  has(member: Uint8Array): boolean {
    this.chargeSearch(member.length);
    if (this.id === 0) return false;
    const bytes = asBuffer(member);
    const { tree } = this.collection;
    if (!this.isIntset) return tree.find(this.hashOf(bytes), bytes, 0, bytes.length);
    const { number } = this.shared;
    return number.setInteger(bytes) && tree.find(number.prefix, number.bytes, 0, number.end);
  }

  keepsEncodingFor(count: number): boolean {
    const { intsetEntries, setEntries } = this.limits;
    return this.isConverted || count <= (this.isIntset ? intsetEntries : setEntries);
  }

  beginAdds(count: number, hasText: boolean): void {
    const { intsetEntries, setEntries } = this.limits;
    const isNew = this.id === 0;
    const fitsIntset = this.isIntset && !(isNew && hasText) && count <= intsetEntries;
    const fitsListpack = (isNew || !this.isIntset) && count <= setEntries;
    if (isNew ? fitsIntset || this.isConverted : this.keepsEncodingFor(count)) return;
    this.beginChange(-1);
    if (fitsListpack) toListedSet(this.collection, this.shared.secret);
    else this.convert();
  }

  add(member: Uint8Array): boolean {
    if (this.has(member)) return false;
    const bytes = asBuffer(member);
    this.beginChange(bytes.length);
    const { collection, limits } = this;
    const { number, secret } = this.shared;
    if (this.isIntset && number.setInteger(bytes)) {
      collection.tree.set(number.prefix, number.bytes, 0, number.end);
      if (collection.tree.count > limits.intsetEntries) this.convert();
      return true;
    }
    if (!this.isConverted && !this.fitsListpack(bytes)) this.convert();
    else if (this.isIntset) toListedSet(collection, secret);
    collection.tree.set(this.hashOf(bytes), bytes, 0, bytes.length);
    return true;
  }

  fill(members: ByteStrings): void {
    const { length } = members;
    if (length <= Math.max(this.limits.intsetEntries, this.limits.setEntries)) {
      for (let n = 0; n < length; n++) this.add(members.at(n));
      return;
    }
    this.beginFill(members);
    this.convert();
    const { hashes, order } = members.hashOrder(this.shared.secret);
    const keys = new Column(members);
    this.collection.tree.appendAll({ order, prefixes: hashes, keys, values: null });
  }

  private fitsListpack(member: Buffer): boolean {
    const { setEntries, setValue } = this.limits;
    const { tree } = this.collection;
    if (tree.count >= setEntries || member.length > setValue || this.isOversized) return false;
    if (!this.isIntset || tree.count === 0) return true;
    // The longest integer is either the first or the last element.
    return [0, tree.count - 1].every((at) => tree.at(at).key.length - memberOffset <= setValue);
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
    const offset = this.isIntset ? memberOffset : 0;
    return (element) => {
      this.chargeVisit(element);
      const { key } = element;
      return visitor(key.buffer, key.start + offset, key.end);
    };
  }
}
