/**
 * Writes members and scores to a reply. The visitors are shared and read the reply from a module
 * variable, so that a command creates no closure.
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import type { ScoredVisitor, SortedSetView } from "../../keyspace/collections.ts";
import type { Part } from "./parts.ts";

let target: Reply;

const member: ScoredVisitor = (buffer, start, end) => target.bulkFrom(buffer, start, end);
const pair: ScoredVisitor = (buffer, start, end, score) => {
  target.bulkFrom(buffer, start, end);
  target.double(score);
};
const nestedPair: ScoredVisitor = (buffer, start, end, score) => {
  target.array(2);
  pair(buffer, start, end, score);
};

/** How members are written: without scores, with scores in the same array, or as arrays of two. */
export type Form = "members" | "flat" | "nested";

const visitors = { members: member, flat: pair, nested: nestedPair } as const;

/** The usual form: RESP3 has an array for each member with its score. */
export function formOf(withScores: boolean, reply: Reply): Form {
  if (!withScores) return "members";
  return reply.resp3 ? "nested" : "flat";
}

/** Writes the elements without the array around them. */
export function writeElements(
  elements: SortedSetView,
  { from, count, reverse }: Part,
  form: Form,
  reply: Reply,
): void {
  target = reply;
  if (reverse) elements.visitBackwards(from, count, visitors[form]);
  else elements.visit(from, count, visitors[form]);
}

/** Writes an array of elements. */
export function writePart(elements: SortedSetView, part: Part, form: Form, reply: Reply): void {
  reply.array(form === "flat" ? part.count * 2 : part.count);
  writeElements(elements, part, form, reply);
}
