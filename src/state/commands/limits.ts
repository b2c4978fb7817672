/**
 * The maximum length of a string. In Redis it is configurable (proto-max-bulk-len, 512 MiB by
 * default). Here it is a constant of the state machine, because replicas with different limits
 * would get different data.
 * @module
 */
import { CommandError } from "../keyspace/errors.ts";
import { chunkBytes } from "../keyspace/pages/chunks.ts";

export const stringBytesMax = 512 * 1024 * 1024;

/** `resultBytesMin` for short writes below the offset `end`. Gaps use no memory. */
export const editedBytes = (end: number, writes = 1): number => Math.min(end, writes * chunkBytes);

/** @throws CommandError if a string of `offset + added` bytes exceeds the limit. */
export function checkStringLength(offset: number, added: number): void {
  if (offset + added > stringBytesMax)
    throw new CommandError("ERR string exceeds maximum allowed size (proto-max-bulk-len)");
}
