/**
 * JSON.ARRPOP key [path [index]]
 *
 * Reply: the JSON text of the element removed from each array, or nil for an empty array. The
 * default is the last element, and an index out of range means the nearest end.
 * https://redis.io/docs/latest/commands/json.arrpop/
 * @module
 */
import { copyWithout } from "../../json/edits.ts";
import { Children, countOf } from "../../json/text.ts";
import { price } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { editsDocument, type Target, targetOf, unsupportedFormat } from "./documents.ts";
import { editMatches, lastResult, replyWithAll } from "./editing.ts";
import { nearestPosition } from "./positions.ts";

interface Parsed extends Target {
  readonly index: number;
}

export const arrpop = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.arrpop",
  code: 0x0e0e,
  arity: -2,
  flags: ["write"],
  keySpecs: [{ flags: "RW access delete" }],
  since: "1.0.0",
  summary: "Takes one element out of JSON arrays",
  arguments: "key@0 position?{path index:integer?}",
  parse(args) {
    if (args.count > 2 && args.is(1, "format")) throw unsupportedFormat();
    return { ...targetOf(args, "json.arrpop", 3), index: args.count > 2 ? args.long(2) : -1 };
  },
  run({ db }, parsed, reply) {
    const { budget } = db;
    const edited = editMatches<Buffer>(db, parsed, {
      event: "json.arrpop",
      kinds: ["array"],
      mismatch: "not an array",
      edit(out, text, array) {
        const count = countOf(text, array.start, budget);
        const element = new Children(text, array.start, budget);
        element.skip(nearestPosition(parsed.index, count) + 1);
        copyWithout(out, text, array, count === 0 ? [] : [element]);
        if (count === 0) return null;
        budget.pay(price.kept + (element.end - element.start) * price.copiedByte);
        budget.hold(element.end - element.start);
        return Buffer.from(text.subarray(element.start, element.end));
      },
    });
    if (!edited.path.isLegacy) return replyWithAll(reply, edited, (text) => reply.bulk(text));
    const last = lastResult(edited);
    if (last === null) reply.nil();
    else reply.bulk(last);
  },
});
