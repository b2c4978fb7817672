/**
 * HDEL key field [field ...]
 *
 * Reply: the number of deleted fields. The key disappears with its last field.
 * https://redis.io/docs/latest/commands/hdel/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import type { Fields } from "./fields.ts";

export const hdel = defineCommand<Fields>({
  name: "hdel",
  code: 0x0504,
  arity: -3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  preload: { elements: { first: 1, step: 1 }, isShort: always },
  group: "hash",
  since: "2.0.0",
  summary: "Deletes fields from a hash",
  complexity: "O(log N) per field",
  arguments: "key@0 field*",
  parse: (args) => ({ key: args.bytes(0), args }),
  run({ db }, { key, args }, reply) {
    const hash = db.hash(key);
    let deleted = 0;
    const fields: Buffer[] | undefined = db.wantsFields ? [] : undefined;
    for (let i = 1; i < args.count && hash.exists; i++) {
      if (!hash.delete(args.bytes(i))) continue;
      deleted++;
      fields?.push(args.bytes(i));
    }
    if (deleted > 0) {
      db.notify("h", "hdel", key, fields);
      if (!hash.exists) db.notify("g", "del", key);
    }
    reply.integer(deleted);
  },
});
