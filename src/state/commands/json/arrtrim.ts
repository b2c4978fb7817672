/**
 * JSON.ARRTRIM key path start stop
 *
 * Reply: the new length of each array, which keeps the elements from `start` to `stop` inclusive.
 * https://redis.io/docs/latest/commands/json.arrtrim/
 * @module
 */
import { Children, closeArray, countOf, openArray } from "../../json/text.ts";
import { defineCommand } from "../command.ts";
import { editsDocument, type Target, writesUnlessQueried } from "./documents.ts";
import { editMatches, replyWithLengths } from "./editing.ts";
import { nearestPosition } from "./positions.ts";

interface Parsed extends Target {
  readonly start: number;
  readonly stop: number;
}

export const arrtrim = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.arrtrim",
  code: 0x0e0f,
  arity: 5,
  flags: ["write"],
  ...writesUnlessQueried("delete"),
  since: "1.0.0",
  summary: "Shortens JSON arrays to a range of their elements",
  arguments: "key@0 path start:integer stop:integer",
  parse(args) {
    return { key: args.bytes(0), path: args.bytes(1), start: args.long(2), stop: args.long(3) };
  },
  run({ db }, parsed, reply) {
    const { start, stop } = parsed;
    const edited = editMatches<number>(db, parsed, {
      event: "json.arrtrim",
      kinds: ["array"],
      mismatch: "not an array",
      edit(out, text, array) {
        const count = countOf(text, array.start, out.budget);
        const first = start < 0 ? nearestPosition(start, count) : start;
        const kept = count === 0 ? 0 : Math.max(0, nearestPosition(stop, count) - first + 1);
        out.byte(openArray);
        if (kept > 0) {
          const element = new Children(text, array.start, out.budget);
          element.skip(first + 1);
          const from = element.start;
          element.skip(kept - 1);
          out.add(text, from, element.end);
        }
        out.byte(closeArray);
        return kept;
      },
    });
    replyWithLengths(reply, edited);
  },
});
