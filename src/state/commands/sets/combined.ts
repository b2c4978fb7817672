/**
 * Code shared by SINTER, SUNION and SDIFF.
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
  const { length, bytes, starts, ends } = operation(db, setsAt(db, keys));
  reply.set(length);
  for (let n = 0; n < length; n++) reply.bulkFrom(bytes, starts[n], ends[n]);
}
