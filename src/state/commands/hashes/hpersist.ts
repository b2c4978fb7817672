/**
 * HPERSIST key FIELDS numfields field [field ...]
 *
 * Reply: for each field 1 if its expiry was removed, -1 if it had none, -2 if it is absent.
 * https://redis.io/docs/latest/commands/hpersist/
 * @module
 */
import { defineCommand } from "../command.ts";
import type { Fields } from "./fields.ts";
import {
  changeExpiry,
  keyAndRest,
  notifyExpiry,
  onlyFields,
  requireValueBudget,
} from "./named-fields.ts";

export const hpersist = defineCommand<Fields>({
  name: "hpersist",
  code: 0x050b,
  arity: -5,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "hash",
  since: "7.4.0",
  summary: "Removes the expiry from hash fields",
  complexity: "O(log N) per field",
  arguments: "key@0 fields=FIELDS{numfields:integer field*}",
  parse: keyAndRest,
  run({ db }, { key, args }, reply) {
    const hash = db.hash(key);
    const range = onlyFields(args);
    requireValueBudget(db, hash, args, range);
    const changed: Buffer[] = [];
    reply.array(range.end - range.first);
    for (let at = range.first; at < range.end; at++) {
      const field = args.bytes(at);
      const old = hash.expireAt(field);
      if (old > 0) changeExpiry(db, hash, field, 0);
      if (old > 0) changed.push(field);
      reply.integer(old > 0 ? 1 : old - 1);
    }
    if (changed.length > 0) notifyExpiry(db, hash, key, 0, changed);
  },
});
