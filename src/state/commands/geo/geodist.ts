/**
 * GEODIST key member1 member2 [M | KM | FT | MI]
 *
 * Reply: the distance with four digits after the point, or nil if a member is absent.
 * https://redis.io/docs/latest/commands/geodist/
 * @module
 */
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { unitAt } from "./arguments.ts";
import { decodeScore } from "./cells.ts";
import { distanceBetween } from "./distance.ts";
import { distanceText } from "./replies.ts";

interface Parsed {
  readonly key: Buffer;
  readonly one: Buffer;
  readonly other: Buffer;
  /** In metres. */
  readonly unit: number;
}

export const geodist = defineCommand<Parsed>({
  name: "geodist",
  code: 0,
  arity: -4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  cost: { argumentUnits: 100 },
  group: "geo",
  since: "3.2.0",
  summary: "Measures the distance between two locations",
  complexity: "O(log N)",
  arguments: "key@0 member1 member2 unit?{m=|km=|ft=|mi=}",
  parse(args) {
    if (args.count > 4) throw syntaxError();
    const unit = args.count === 4 ? unitAt(args, 3) : 1;
    return { key: args.bytes(0), one: args.bytes(1), other: args.bytes(2), unit };
  },
  run({ db }, { key, one, other, unit }, reply) {
    const elements = db.sortedSet(key);
    const from = elements.score(one);
    const to = elements.score(other);
    if (Number.isNaN(from) || Number.isNaN(to)) {
      reply.nil();
      return;
    }
    const start = { longitude: 0, latitude: 0 };
    const end = { longitude: 0, latitude: 0 };
    decodeScore(from, start);
    decodeScore(to, end);
    reply.bulkText(distanceText(distanceBetween(start, end) / unit));
  },
});
