/**
 * Hashes. A small one keeps its fields in the order of insertion, like the listpack of Redis. A
 * larger one is ordered by the hashes of its fields.
 * @module
 */
import type { FieldVisitor, HashView } from "../collections.ts";
import { toHashOrder } from "../pages/convert.ts";
import { treeKind } from "../pages/kinds.ts";
import { scan } from "../pages/scan.ts";
import { typeHash } from "../resident/resident.ts";
import { asBuffer, bytesOf, CollectionView } from "./view.ts";

export class StoredHash extends CollectionView implements HashView {
  readonly type = typeHash;
  protected readonly newKind = treeKind.compactHash;

  private find(field: Buffer): boolean {
    this.chargeSearch(field.length);
    if (this.id === 0) return false;
    const { tree } = this.collection;
    return tree.find(this.hashOf(field), field, 0, field.length);
  }

  get(field: Uint8Array): Buffer | null {
    if (!this.find(asBuffer(field))) return null;
    const { element } = this.collection.tree;
    this.chargeVisit(element);
    return bytesOf(element.value);
  }

  valueLength(field: Uint8Array): number {
    return this.find(asBuffer(field)) ? this.collection.tree.element.value.length : -1;
  }

  /** Converts the hash before the changes if they need it, because that takes less time. */
  beginSets(bytesMax: number): void {
    if (bytesMax <= this.limits.hashValue || this.isConverted) return;
    this.beginChange(-1);
    this.convert();
  }

  set(field: Uint8Array, value: Uint8Array): boolean {
    const name = asBuffer(field);
    this.chargeSearch(name.length);
    this.beginChange(name.length + value.length);
    const { tree } = this.collection;
    if (Math.max(name.length, value.length) > this.limits.hashValue) this.convert();
    const hash = this.hashOf(name);
    const isNew = tree.set(hash, name, 0, name.length, asBuffer(value), 0, value.length);
    if (tree.count > this.limits.hashEntries || this.isOversized) this.convert();
    return isNew;
  }

  private convert(): void {
    if (this.isConverted) return;
    toHashOrder(this.collection, this.shared.secret);
    this.setConverted();
  }

  delete(field: Uint8Array): boolean {
    if (!this.find(asBuffer(field))) return false;
    this.beginChange(-1);
    this.collection.tree.removeFound();
    this.endRemoval();
    return true;
  }

  visit(from: number, count: number, visitor: FieldVisitor): void {
    if (from < this.length)
      this.visiting(({ tree }) => tree.walk(from, count, this.fieldVisitor(visitor)));
  }

  scan(cursor: bigint, count: number, visitor: FieldVisitor): bigint {
    if (this.id === 0) return 0n;
    const visit = this.fieldVisitor(visitor);
    return this.visiting((collection) => BigInt(scan(collection, Number(cursor), count, visit)));
  }
}
