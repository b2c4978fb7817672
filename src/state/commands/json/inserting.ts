/**
 * JSON.ARRAPPEND key path value [value ...]
 * JSON.ARRINSERT key path index value [value ...]
 *
 * Reply: the new length of each array. A negative index counts from the end.
 * https://redis.io/docs/latest/commands/json.arrinsert/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { TextBuilder } from "../../json/builder.ts";
import { canonicalText } from "../../json/canonical.ts";
import { checkDepth, copyExtended } from "../../json/edits.ts";
import { Children, comma, countOf, depthOf } from "../../json/text.ts";
import type { Database } from "../../keyspace/api.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import { defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";
import { editsDocument, type Target } from "./documents.ts";
import { editMatches, replyWithLengths } from "./editing.ts";

interface Parsed extends Target {
  readonly values: readonly Buffer[];
  /** Null to append. */
  readonly index: number | null;
}

/** The canonical values, separated by commas. */
function joined(values: readonly Buffer[], budget: Budget): Buffer {
  if (values.length === 1) return canonicalText(values[0], budget);
  const out = new TextBuilder(budget, 256);
  for (const value of values) {
    if (out.length > 0) out.byte(comma);
    out.add(canonicalText(value, budget));
  }
  return out.finish();
}

function insert(db: Database, parsed: Parsed, event: string, reply: Reply): void {
  const { budget } = db;
  const { values, index } = parsed;
  const elements = joined(values, budget);
  const depth = 1 + depthOf(elements, budget);
  const edited = editMatches<number>(db, parsed, {
    event,
    kinds: ["array"],
    mismatch: "not an array",
    addedBytes: elements.length,
    edit(out, text, array, match) {
      checkDepth(match, depth);
      const count = countOf(text, array.start, budget);
      const position = index === null ? count : index < 0 ? count + index : index;
      if (position < 0 || position > count) throw new CommandError("ERR index out of bounds");
      if (position === count) copyExtended(out, text, array, elements);
      else {
        const next = new Children(text, array.start, budget);
        next.skip(position + 1);
        out.add(text, array.start, next.start);
        out.add(elements);
        out.byte(comma);
        out.add(text, next.start, array.end);
      }
      return count + values.length;
    },
  });
  replyWithLengths(reply, edited);
}

export const arrappend = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.arrappend",
  code: 0x0e0c,
  arity: -4,
  flags: ["write", "denyoom"],
  since: "1.0.0",
  summary: "Adds values at the end of JSON arrays",
  arguments: "key@0 path json*",
  parse(args) {
    return { key: args.bytes(0), path: args.bytes(1), index: null, values: keysFrom(args, 2) };
  },
  run: ({ db }, parsed, reply) => insert(db, parsed, "json.arrappend", reply),
});

export const arrinsert = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.arrinsert",
  code: 0x0e0d,
  arity: -5,
  flags: ["write", "denyoom"],
  since: "1.0.0",
  summary: "Inserts values into JSON arrays before an index",
  arguments: "key@0 path index:integer json*",
  parse(args) {
    const index = args.long(2);
    return { key: args.bytes(0), path: args.bytes(1), index, values: keysFrom(args, 3) };
  },
  run: ({ db }, parsed, reply) => insert(db, parsed, "json.arrinsert", reply),
});
