/**
 * Code shared by HTTL, HPTTL, HEXPIRETIME and HPEXPIRETIME.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { CommandContext } from "../command.ts";
import type { ExpireUnit } from "../expiry.ts";
import type { Fields } from "./fields.ts";
import { keyAndRest, onlyFields } from "./named-fields.ts";

/** The parts of the definition that the four commands share. */
export const fieldLifetime = {
  code: 0,
  arity: -5,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "hash",
  since: "7.4.0",
  complexity: "O(log N) per field",
  arguments: "key@0 fields=FIELDS{numfields:integer field*}",
  parse: keyAndRest,
} as const;

/** Replies for each field: -2 if it is absent, -1 without expiry, else the time, rounded up. */
export function runFieldLifetime(
  { db }: CommandContext,
  { key, args }: Fields,
  reply: Reply,
  unit: ExpireUnit,
): void {
  const hash = db.hash(key);
  const { first, end } = onlyFields(args);
  reply.array(end - first);
  for (let at = first; at < end; at++) {
    const expireAt = hash.expireAt(args.bytes(at));
    const ms = unit.absolute ? expireAt : expireAt - db.nowMs;
    if (expireAt <= 0) reply.integer(expireAt - 1);
    else reply.integer(unit.seconds ? Math.ceil(ms / 1000) : ms);
  }
}
