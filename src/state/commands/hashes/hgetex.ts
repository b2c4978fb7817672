/**
 * HGETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST] FIELDS numfields field [field ...]
 *
 * Reply: the values of the fields; nil for absent ones. A time in the past deletes them.
 * https://redis.io/docs/latest/commands/hgetex/
 * @module
 */
import { defineCommand } from "../command.ts";
import { fieldOptions, timeOptions } from "./field-options.ts";
import type { Fields } from "./fields.ts";
import {
  changeExpiry,
  keyAndRest,
  notifyExpiry,
  preloadTimed,
  requireValueBudget,
} from "./named-fields.ts";

export const hgetex = defineCommand<Fields>({
  name: "hgetex",
  code: 0x050d,
  arity: -5,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "hash",
  since: "8.0.0",
  summary: "Reads fields of a hash and changes their expiry",
  complexity: "O(log N) per field",
  arguments: `key@0 expiration?{${timeOptions}|persist=} fields=FIELDS{numfields:integer field*}`,
  parse: keyAndRest,
  preload: { keys: preloadTimed },
  run({ db }, { key, args }, reply) {
    const hash = db.hash(key);
    const { range, expireAt } = fieldOptions(args, db.nowMs, "hgetex");
    requireValueBudget(db, hash, args, range);
    const changed: Buffer[] = [];
    reply.array(range.end - range.first);
    for (let at = range.first; at < range.end; at++) {
      const field = args.bytes(at);
      const value = hash.get(field);
      if (value === null) reply.nil();
      else reply.bulk(value);
      if (value === null || expireAt === null) continue;
      if (expireAt === 0 && hash.expireAt(field) === 0) continue;
      changeExpiry(db, hash, field, expireAt);
      changed.push(field);
    }
    if (changed.length > 0) notifyExpiry(db, hash, key, expireAt ?? 0, changed);
  },
});
