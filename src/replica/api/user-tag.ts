/**
 * Numbers that identify ACL users in the progress file, which is too small for names.
 * @module
 */
import { crc32 } from "node:zlib";

/** Identifies the node itself, or a host program that calls the library. */
export const ownUser = "";

/** Never returns 0, which is reserved for an unknown user. */
export function userTag(name: string): number {
  return crc32(name) || 1;
}
