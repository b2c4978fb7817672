/**
 * JSON.CLEAR key [path]
 *
 * Reply: the number of changed values. Empties arrays and objects, and sets numbers to 0.
 * https://redis.io/docs/latest/commands/json.clear/
 * @module
 */
import { outermost, rewrite } from "../../json/edits.ts";
import { opens, type Range } from "../../json/text.ts";
import { numberOf, startsNumber } from "../../json/values.ts";
import { defineCommand } from "../command.ts";
import {
  editsDocument,
  find,
  noDocument,
  save,
  type Target,
  targetOf,
  writesUnlessQueried,
} from "./documents.ts";

function hasContent(text: Buffer, value: Range): boolean {
  const first = text[value.start];
  if (opens(first)) return value.end - value.start > 2;
  return startsNumber(first) && numberOf(text, value) !== 0;
}

export const clear = defineCommand<Target>({
  ...editsDocument,
  name: "json.clear",
  code: 0x0e06,
  arity: -2,
  flags: ["write"],
  ...writesUnlessQueried("update"),
  since: "2.0.0",
  summary: "Empties JSON arrays and objects, and resets numbers to zero",
  arguments: "key@0 path?",
  parse: (args) => targetOf(args, "json.clear"),
  run({ db }, target, reply) {
    const { budget } = db;
    const { text, matches } = budget.reading(() => find(db, target));
    if (text === null) throw noDocument();
    const cleared = outermost(matches, budget).filter((match) => hasContent(text, match));
    if (cleared.length > 0) {
      const changed = rewrite(text, cleared, budget, 0, (out, source, { start, end }) => {
        if (!opens(source[start])) return out.ascii("0");
        out.byte(source[start]);
        out.byte(source[end - 1]);
      });
      save(db, target.key, changed, "json.clear");
    }
    reply.integer(cleared.length);
  },
});
