/**
 * Conversions of a collection in a single page, when it leaves the encoding that Redis calls
 * listpack or intset. They depend only on the collection's elements. The result is the same on all
 * replicas.
 * @module
 */

import type { Collection } from "./collection.ts";
import type { HashSecret } from "./hash.ts";
import { treeKind } from "./kinds.ts";
import { hashOf, memberOffset, scoreOf } from "./order.ts";
import { PageCopy } from "./page/copy.ts";
import { hashed, single } from "./page/layout.ts";

/** Orders a hash or a set by the hashes of its members. */
export function toHashOrder(collection: Collection, secret: HashSecret): void {
  toHashedKind(collection, secret, (collection.tree.kind & ~single) | hashed);
}

/**
 * Converts a set of integers so that it can hold other members, which follow in insertion order.
 */
export function toListedSet(collection: Collection, secret: HashSecret): void {
  toHashedKind(collection, secret, treeKind.listedSet);
}

function toHashedKind(collection: Collection, secret: HashSecret, newKind: number): void {
  const { keyspace, root, store, tree } = collection;
  const { kind } = tree;
  if (tree.count === 0) {
    collection.create(keyspace, root, newKind);
    return;
  }
  const elements = new PageCopy();
  elements.load(store, root);
  collection.create(keyspace, root, newKind);
  // The keys of a set of integers begin with the low word of the number.
  const offset = (kind & hashed) !== 0 ? 0 : memberOffset;
  elements.each(store, ({ key, value }) => {
    const start = key.start + offset;
    const hash = hashOf(secret, key.buffer, start, key.end);
    tree.set(hash, key.buffer, start, key.end, value.buffer, value.start, value.end);
  });
}

/**
 * Builds the two trees of a sorted set: `tree` maps members to scores, and `scores` is in score
 * order.
 */
export function toScoreTrees(collection: Collection, secret: HashSecret): void {
  const { keyspace, root, store, tree } = collection;
  const elements = new PageCopy();
  elements.load(store, root);
  collection.createTrees(keyspace, root, [treeKind.hash, treeKind.scores]);
  const { scores } = collection;
  const score = Buffer.alloc(8);
  elements.each(store, (element) => {
    const { key } = element;
    score.writeDoubleBE(scoreOf(element));
    const member = key.start + memberOffset;
    tree.set(hashOf(secret, key.buffer, member, key.end), key.buffer, member, key.end, score);
    scores.add(element);
  });
}
