/**
 * Numbers that stand for ACL users in the progress file, which has no room for names.
 * @module
 */
import { crc32 } from "node:zlib";

/** Stands for the node itself, and for a host program that calls the library. */
export const ownUser = "";

/** Never 0, which means that the user is not known. */
export function userTag(name: string): number {
  return crc32(name) || 1;
}
