/**
 * The records of streams, in one tree. Its prefix is the number of the section.
 * @module
 */
import type { FieldVisitor, StreamView } from "../collections.ts";
import { treeKind } from "../pages/kinds.ts";
import { typeStream } from "../resident/resident.ts";
import { asBuffer, bytesOf, CollectionView, visitorOf } from "./view.ts";

export class StoredStream extends CollectionView implements StreamView {
  readonly type = typeStream;
  protected readonly newKind = treeKind.stream;

  get(section: number, key: Uint8Array): Buffer | null {
    if (this.id === 0) return null;
    const { tree } = this.collection;
    return tree.find(section, asBuffer(key), 0, key.length) ? bytesOf(tree.element.value) : null;
  }

  set(section: number, key: Uint8Array, value: Uint8Array): boolean {
    this.beginChange(key.length + value.length, true);
    const { tree } = this.collection;
    return tree.set(section, asBuffer(key), 0, key.length, asBuffer(value), 0, value.length);
  }

  delete(section: number, key: Uint8Array): boolean {
    if (this.get(section, key) === null) return false;
    this.beginChange(0);
    this.collection.tree.removeFound();
    this.endRemoval();
    return true;
  }

  countBelow(section: number, key: Uint8Array, orEqual = false): number {
    if (this.id === 0) return 0;
    const { tree } = this.collection;
    const found = tree.find(section, asBuffer(key), 0, key.length);
    return tree.position + (found && orEqual ? 1 : 0);
  }

  deleteRange(from: number, count: number): void {
    if (count <= 0 || from >= this.length) return;
    this.beginChange(0, true);
    this.collection.tree.removeAt(from, count);
    this.endRemoval();
  }

  visit(from: number, count: number, visitor: FieldVisitor): void {
    if (from >= 0 && from < this.length)
      this.visiting(({ tree }) => tree.walk(from, count, visitorOf(visitor)));
  }

  visitBackwards(from: number, count: number, visitor: FieldVisitor): void {
    if (from >= 0 && from < this.length)
      this.visiting(({ tree }) => tree.walkBack(from, count, visitorOf(visitor)));
  }
}
