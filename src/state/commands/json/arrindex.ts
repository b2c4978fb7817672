/**
 * JSON.ARRINDEX key path value [start [stop]]
 *
 * Reply: the first position of the value in each array, or -1. `stop` is exclusive, and 0 means the
 * end of the array.
 * https://redis.io/docs/latest/commands/json.arrindex/
 * @module
 */
import { canonicalText } from "../../json/canonical.ts";
import { areEqual } from "../../json/compare.ts";
import { Children, countOf, type Range, wholeOf } from "../../json/text.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { find, noMatch, readsDocument, type Target, targetOf } from "./documents.ts";
import { nearestPosition } from "./positions.ts";
import { inspect } from "./reading.ts";

interface Parsed extends Target {
  readonly value: Buffer;
  readonly start: number;
  readonly stop: number;
}

function indexIn(text: Buffer, array: Range, wanted: Parsed, budget: Budget): number {
  const { value, start, stop } = wanted;
  const count = countOf(text, array.start, budget);
  const first = nearestPosition(start, count);
  const end = stop > 0 ? stop : count + stop;
  const element = new Children(text, array.start, budget);
  for (let index = 0; index < end && element.next(); index++)
    if (index >= first && areEqual(text, element, value, wholeOf(value), budget)) return index;
  return -1;
}

export const arrindex = defineCommand<Parsed>({
  ...readsDocument,
  name: "json.arrindex",
  arity: -4,
  since: "1.0.0",
  summary: "Finds a value in JSON arrays",
  arguments: "key@0 path json range?{start:integer stop:integer?}",
  parse: (args) => ({
    ...targetOf(args, "json.arrindex", 5),
    value: args.bytes(2),
    start: args.count > 3 ? args.long(3) : 0,
    stop: args.count > 4 ? args.long(4) : 0,
  }),
  run({ db }, parsed, reply) {
    const wanted = { ...parsed, value: canonicalText(parsed.value, db.budget) };
    const found = find(db, parsed);
    if (found.text === null) throw noMatch(found.path);
    inspect(reply, found, {
      kind: "array",
      write: (text, array) => reply.integer(indexIn(text, array, wanted, db.budget)),
    });
  },
});
