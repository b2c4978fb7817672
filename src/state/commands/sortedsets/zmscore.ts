/**
 * ZMSCORE key member [member ...]
 *
 * Reply: an array with the score of each member, or nil if there is no such member.
 * https://redis.io/docs/latest/commands/zmscore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type KeyAndMembers, keyAndMembers } from "./arguments.ts";

export const zmscore = defineCommand<KeyAndMembers>({
  name: "zmscore",
  code: 0,
  arity: -3,
  flags: ["readonly", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  preload: { elements: { first: 1, step: 1 } },
  group: "sorted-set",
  since: "6.2.0",
  summary: "Reads the scores of several members",
  complexity: "O(log N) per member",
  arguments: "key@0 member*",
  parse: keyAndMembers,
  run({ db }, { key, members }, reply) {
    const elements = db.sortedSet(key);
    reply.array(members.length);
    for (const member of members) {
      const score = elements.score(member);
      if (Number.isNaN(score)) reply.nil();
      else reply.double(score);
    }
  },
});
