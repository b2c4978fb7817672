/**
 * Code shared by TTL, PTTL, EXPIRETIME and PEXPIRETIME: -2 for an absent key, -1 without expiry.
 * Seconds are rounded to the nearest integer.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { CommandContext } from "../command.ts";
import type { ExpireUnit } from "../expiry.ts";

export function runLifetime(
  { db }: CommandContext,
  key: Buffer,
  reply: Reply,
  unit: ExpireUnit,
): void {
  const expireAt = db.expireAt(key);
  if (expireAt <= 0) {
    reply.integer(expireAt < 0 ? -2 : -1);
    return;
  }
  const left = unit.absolute ? expireAt : Math.max(0, expireAt - db.nowMs);
  reply.integer(unit.seconds ? Math.floor((left + 500) / 1000) : left);
}
