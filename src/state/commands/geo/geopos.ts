/**
 * GEOPOS key [member [member ...]]
 *
 * Reply: an array with the longitude and latitude of each member, or nil if there is no such
 * member.
 * https://redis.io/docs/latest/commands/geopos/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type KeyAndMembers, keyAndMembers } from "../sortedsets/arguments.ts";
import { decodeScore } from "./cells.ts";
import { writePosition } from "./replies.ts";

export const geopos = defineCommand<KeyAndMembers>({
  name: "geopos",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { argumentUnits: 800 },
  preload: { elements: { first: 1, step: 1 } },
  group: "geo",
  since: "3.2.0",
  summary: "Reads the coordinates of locations",
  complexity: "O(log N) per member",
  arguments: "key@0 member?*",
  parse: keyAndMembers,
  run({ db }, { key, members }, reply) {
    const elements = db.sortedSet(key);
    const position = { longitude: 0, latitude: 0 };
    reply.array(members.length);
    for (const member of members) {
      const score = elements.score(member);
      if (Number.isNaN(score)) {
        reply.nilArray();
        continue;
      }
      decodeScore(score, position);
      writePosition(position, reply);
    }
  },
});
