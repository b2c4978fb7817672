/**
 * ZSCORE key member
 *
 * Reply: the score, or nil if there is no such member.
 * https://redis.io/docs/latest/commands/zscore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type KeyAndMember, keyAndMember } from "./arguments.ts";

export const zscore = defineCommand<KeyAndMember>({
  name: "zscore",
  code: 0,
  arity: 3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { elements: { first: 1, step: 1 } },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Reads the score of one member",
  complexity: "O(log N)",
  arguments: "key@0 member",
  parse: keyAndMember,
  run({ db }, { key, member }, reply) {
    const score = db.sortedSet(key).score(member);
    if (Number.isNaN(score)) reply.nil();
    else reply.double(score);
  },
});
