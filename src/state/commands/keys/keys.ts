/**
 * KEYS pattern
 *
 * Reply: an array of all keys that match the glob pattern, in no particular order.
 * https://redis.io/docs/latest/commands/keys/
 * @module
 */
import { defineCommand } from "../command.ts";
import { matchesAll, paidMatch } from "../glob.ts";

const pageSize = 1024;

export const keys = defineCommand<Buffer>({
  name: "keys",
  code: 0,
  arity: 2,
  flags: ["readonly"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "nondeterministic_output_order"],
  group: "generic",
  since: "1.0.0",
  categories: ["keyspace", "dangerous"],
  summary: "Lists the keys whose names fit a glob pattern",
  complexity: "O(keys of the database)",
  arguments: "pattern:pattern",
  parse: (args) => args.bytes(0),
  run({ db, keyspace }, pattern, reply) {
    const found: Buffer[] = [];
    const every = matchesAll(pattern);
    let cursor = 0n;
    do {
      const page = keyspace.directory.scan(db.number, cursor, pageSize);
      for (const key of page.keys) if (every || paidMatch(db.budget, pattern, key)) found.push(key);
      cursor = page.cursor;
    } while (cursor !== 0n);
    reply.array(found.length);
    for (const key of found) reply.bulk(key);
  },
});
