/**
 * The maximum length of a string. In Redis it is configurable (proto-max-bulk-len, 512 MiB by
 * default). Here it is a constant of the state machine, because replicas with different limits
 * would get different data.
 * @module
 */
import { CommandError } from "../keyspace/errors.ts";

export const stringBytesMax = 512 * 1024 * 1024;

/** @throws CommandError if a string of `offset + added` bytes exceeds the limit. */
export function checkStringLength(offset: number, added: number): void {
  if (offset + added > stringBytesMax)
    throw new CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
}
