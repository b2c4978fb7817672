/**
 * Shared code of SINTER, SUNION and SDIFF.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { CommandContext } from "../command.ts";
import { type Operation, setsAt } from "./operations.ts";

/** Writes the result as a set. */
export function writeResult(
  { db }: CommandContext,
  keys: readonly Buffer[],
  operation: Operation,
  reply: Reply,
): void {
  const members = operation(db.budget, setsAt(db, keys));
  reply.set(members.length);
  for (const member of members) reply.bulk(member);
}
