/**
 * ZRANK key member
 *
 * Reply: the position of the member, from 0 for the lowest score, or nil if there is no such
 * member.
 * https://redis.io/docs/latest/commands/zrank/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type KeyAndMember, keyAndMember } from "./arguments.ts";

export const zrank = defineCommand<KeyAndMember>({
  name: "zrank",
  code: 0,
  arity: 3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  group: "sorted-set",
  since: "2.0.0",
  summary: "Finds a member's position, counted from the lowest score",
  complexity: "O(log N)",
  arguments: "key@0 member",
  parse: keyAndMember,
  run({ db }, { key, member }, reply) {
    const rank = db.sortedSet(key).rank(member);
    if (rank < 0) reply.nil();
    else reply.integer(rank);
  },
});
