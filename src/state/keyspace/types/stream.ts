/**
 * The records of streams, in one tree. Its prefix is the number of the section.
 * @module
 */

import { commandPrice, price } from "../budget.ts";
import type { ByteStrings } from "../byte-strings.ts";
import type { FieldVisitor, MemberVisitor, StreamView } from "../collections.ts";
import { treeKind } from "../pages/kinds.ts";
import { Column } from "../pages/page/rows.ts";
import { typeStream } from "../resident/resident.ts";
import { asBuffer, bytesOf, CollectionView } from "./view.ts";

/** The memory of the objects that describe a group or a consumer. */
const nameOverheadBytes = 256;

export class StoredStream extends CollectionView implements StreamView {
  readonly type: number = typeStream;
  protected readonly newKind = treeKind.stream;

  holdName(length: number): void {
    const { budget } = this.resident;
    // A write that lists names after its first change has already listed them before it.
    if (budget.isStrict && this.shared.owner.has("bounded-names"))
      budget.hold(2 * length + nameOverheadBytes);
  }

  get(section: number, key: Uint8Array): Buffer | null {
    if (!this.has(section, key)) return null;
    const { element } = this.collection.tree;
    this.chargeVisit(element, commandPrice.streamByte);
    return bytesOf(element.value);
  }

  private chargeRecord(key: Uint8Array): void {
    this.chargeSearch(key.length);
    this.resident.budget.charge(commandPrice.streamRecord);
  }

  /** Seeks to a record without loading its value. */
  has(section: number, key: Uint8Array): boolean {
    this.chargeRecord(key);
    return this.id !== 0 && this.collection.tree.find(section, asBuffer(key), 0, key.length);
  }

  /** Loads the pages of `count` records, except the overflow pages of long values. */
  load(from: number, count: number): void {
    if (from >= 0 && from < this.length) this.visiting(({ tree }) => tree.loadLeaves(from, count));
  }

  set(section: number, key: Uint8Array, value: Uint8Array): boolean {
    this.beginChange(key.length + value.length, true);
    const { tree } = this.collection;
    return tree.set(section, asBuffer(key), 0, key.length, asBuffer(value), 0, value.length);
  }

  delete(section: number, key: Uint8Array): boolean {
    if (!this.has(section, key)) return false;
    this.beginChange(-1);
    this.collection.tree.removeFound();
    this.endRemoval();
    return true;
  }

  deleteAll(section: number, keys: ByteStrings): void {
    const { length } = keys;
    for (let n = 0; n < length; n++) this.beginChange(-1);
    this.collection.tree.removeAll(length, (n, element) => {
      element.prefix = section;
      keys.showIn(element.key, n);
    });
  }

  append(section: number, keys: ByteStrings, values: ByteStrings): void {
    this.beginFill(keys, values);
    const prefixes = new Int32Array(keys.length).fill(section);
    this.collection.tree.appendAll({
      order: null,
      prefixes,
      keys: new Column(keys),
      values: new Column(values),
    });
  }

  countBelow(section: number, key: Uint8Array, orEqual = false): number {
    this.chargeRecord(key);
    if (this.id === 0) return 0;
    const { tree } = this.collection;
    const found = tree.find(section, asBuffer(key), 0, key.length);
    return tree.position + (found && orEqual ? 1 : 0);
  }

  deleteRange(from: number, count: number): void {
    if (count <= 0 || from >= this.length) return;
    if (!this.beginRemoval(Math.min(count, this.length - from), true)) return;
    this.collection.tree.removeAt(from, count);
    this.endRemoval();
  }

  visit(from: number, count: number, visitor: FieldVisitor): void {
    if (from >= 0 && from < this.length)
      this.visiting(({ tree }) =>
        tree.walk(from, count, this.fieldVisitor(visitor, commandPrice.streamByte)),
      );
  }

  visitKeys(from: number, count: number, visitor: MemberVisitor): void {
    if (from < 0 || from >= this.length) return;
    const { budget } = this.resident;
    this.visiting(({ tree }) =>
      tree.walk(from, count, ({ key }) => {
        budget.charge(price.visit + key.length * price.examinedByte);
        return visitor(key.buffer, key.start, key.end);
      }),
    );
  }

  visitBackwards(from: number, count: number, visitor: FieldVisitor): void {
    if (from >= 0 && from < this.length)
      this.visiting(({ tree }) =>
        tree.walkBack(from, count, this.fieldVisitor(visitor, commandPrice.streamByte)),
      );
  }
}
