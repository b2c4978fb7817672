/**
 * Writes elements of a list to a reply. The visitor is shared and reads the reply from a module
 * variable, so that a command creates no closure.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { ListView, MemberVisitor } from "../../keyspace/collections.ts";

let target: Reply;

const element: MemberVisitor = (buffer, start, end) => target.bulkFrom(buffer, start, end);

/** Writes `count` elements starting at position `from`. */
export function writeElements(list: ListView, from: number, count: number, reply: Reply): void {
  target = reply;
  list.visit(from, count, element);
}

/** The same, moving toward the first element. */
export function writeBackwards(list: ListView, from: number, count: number, reply: Reply): void {
  target = reply;
  list.visitBackwards(from, count, element);
}
