/**
 * GEOHASH key [member [member ...]]
 *
 * Reply: an array with the geohash of each member (11 characters, as on geohash.org), or nil if
 * there is no such member.
 * https://redis.io/docs/latest/commands/geohash/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type KeyAndMembers, keyAndMembers } from "../sortedsets/arguments.ts";
import { cellOf, decodeScore, numberOf, stepMax } from "./cells.ts";

const alphabet = "0123456789bcdefghjkmnpqrstuvwxyz";
/** The last character would need more bits than a score has. Redis always returns 0 for it. */
const charactersKnown = 10;
/** The value of the lowest bit of each character. */
const units = Array.from({ length: charactersKnown }, (_, n) => 2 ** (2 * stepMax - 5 * (n + 1)));

/** Geohashes cover latitudes all the way to the poles. */
function hashText(score: number): string {
  const position = { longitude: 0, latitude: 0 };
  decodeScore(score, position);
  const bits = numberOf(cellOf(position, stepMax, 90));
  let text = "";
  for (const unit of units) text += alphabet[Math.floor(bits / unit) & 31];
  return `${text}0`;
}

export const geohash = defineCommand<KeyAndMembers>({
  name: "geohash",
  code: 0,
  arity: -2,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { argumentUnits: 200 },
  preload: { elements: { first: 1, step: 1 } },
  group: "geo",
  since: "3.2.0",
  summary: "Encodes the coordinates of locations as geohashes",
  complexity: "O(log N) per member",
  arguments: "key@0 member?*",
  parse: keyAndMembers,
  run({ db }, { key, members }, reply) {
    const elements = db.sortedSet(key);
    reply.array(members.length);
    for (const member of members) {
      const score = elements.score(member);
      if (Number.isNaN(score)) reply.nil();
      else reply.bulkText(hashText(score));
    }
  },
});
