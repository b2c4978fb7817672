/**
 * RANDOMKEY
 *
 * Reply: a random key of the database, or nil if the database is empty.
 * https://redis.io/docs/latest/commands/randomkey/
 * @module
 */
import type { Keyspace } from "../../keyspace/api.ts";
import type { Members } from "../../keyspace/members.ts";
import { defineCommand } from "../command.ts";

function oneOf({ length, bytes, starts, ends }: Members, keyspace: Keyspace): Buffer | null {
  if (length === 0) return null;
  const n = keyspace.random(length);
  return bytes.subarray(starts[n], ends[n]);
}

export const randomkey = defineCommand<null>({
  name: "randomkey",
  code: 0,
  arity: 1,
  flags: ["readonly"],
  keys: { first: 0, last: 0, step: 0 },
  tips: ["request_policy:all_shards", "response_policy:special", "nondeterministic_output"],
  group: "generic",
  since: "1.0.0",
  summary: "Picks a key of this database at random",
  complexity: "O(1)",
  catalog: "names",
  parse: () => null,
  readKind: "any-key",
  run({ db, keyspace, listed }, _, reply) {
    const key = listed ? oneOf(listed, keyspace) : keyspace.directory.random(db.number);
    if (key === null) reply.nil();
    else reply.bulk(key);
  },
});
