/**
 * Decides whether other users could read or replace a secret file, such as a key.
 * @module
 */
import type { FileContents, ReadStatus } from "../../base/ports.ts";

export function ownGroups(): (number | undefined)[] {
  return [process.getegid?.(), ...(process.getgroups?.() ?? [])];
}

/**
 * True if only the owner can write the file, and only the owner and a trusted group can read it.
 */
export function isPrivate({ mode, groupTrusted }: ReadStatus): boolean {
  return (mode & (groupTrusted ? 0o027 : 0o067)) === 0;
}

/**
 * @param judge - Throws to reject the file, whose bytes are then zeroed.
 * @returns the bytes, which the caller zeroes.
 */
export function judged({ status, bytes }: FileContents, judge: (status: ReadStatus) => void) {
  try {
    judge(status);
    return bytes;
  } catch (error) {
    bytes.fill(0);
    throw error;
  }
}
