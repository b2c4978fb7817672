/**
 * Writes members of a set to a reply, and removes random ones. The visitors are shared and use
 * module variables, so that a command creates no closure.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { Keyspace } from "../../keyspace/api.ts";
import type { MemberVisitor, SetView } from "../../keyspace/collections.ts";
import { parseInt64 } from "../args.ts";

let target: Reply;
let copied: Buffer;

const write: MemberVisitor = (buffer, start, end) => target.bulkFrom(buffer, start, end);
const copy: MemberVisitor = (buffer, start, end) => {
  copied = Buffer.from(buffer.subarray(start, end));
};

/** Writes `count` members starting at position `from`. */
export function writeMembers(set: SetView, from: number, count: number, reply: Reply): void {
  target = reply;
  set.visit(from, count, write);
}

/** Removes a random member from a set that is not empty. @returns a copy of it. */
export function removeRandom(keyspace: Keyspace, set: SetView): Buffer {
  set.visit(keyspace.random(set.length), 1, copy);
  set.delete(copied);
  return copied;
}

/** True if a set of integers can hold the member. */
export const isInteger = (member: Buffer): boolean => parseInt64(member, 0, member.length) !== null;
