/**
 * Writes fields and values of a hash to a reply. The visitors are shared and read the reply from a
 * module variable, so that a command creates no closure.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { FieldVisitor, HashView } from "../../keyspace/collections.ts";

let target: Reply;

const never = (): boolean => false;
const field: FieldVisitor = (buffer, start, end) => target.bulkFrom(buffer, start, end);
const value: FieldVisitor = (_field, _start, _end, buffer, start, end) =>
  target.bulkFrom(buffer, start, end);
const pair: FieldVisitor = (name, nameStart, nameEnd, buffer, start, end) => {
  target.bulkFrom(name, nameStart, nameEnd);
  target.bulkFrom(buffer, start, end);
};
const nestedPair: FieldVisitor = (name, nameStart, nameEnd, buffer, start, end) => {
  target.array(2);
  pair(name, nameStart, nameEnd, buffer, start, end);
};

/** Writes `count` fields starting at position `from`. */
export function writeFields(hash: HashView, from: number, count: number, reply: Reply): void {
  target = reply;
  hash.visit(from, count, field, never);
}

/** Writes all values. */
export function writeValues(hash: HashView, reply: Reply): void {
  target = reply;
  hash.visit(0, hash.length, value);
}

/** Writes `count` fields starting at position `from`, each followed by its value. */
export function writePairs(hash: HashView, from: number, count: number, reply: Reply): void {
  target = reply;
  hash.visit(from, count, pair);
}

/** The same with an array for each pair. */
export function writeNestedPairs(hash: HashView, from: number, count: number, reply: Reply): void {
  target = reply;
  hash.visit(from, count, nestedPair);
}
