/**
 * JSON.MERGE key path value
 *
 * Reply: OK, or nil if the parent of a new member does not exist. Applies the value to each match
 * as a JSON Merge Patch. Without a match, it stores the value like JSON.SET.
 * https://redis.io/docs/latest/commands/json.merge/
 * @module
 */
import { canonicalText } from "../../json/canonical.ts";
import { checkDepth, rewrite } from "../../json/edits.ts";
import { writeMerged } from "../../json/merge.ts";
import { depthOf, wholeOf } from "../../json/text.ts";
import type { Database } from "../../keyspace/api.ts";
import { defineCommand } from "../command.ts";
import { syntaxError } from "../errors.ts";
import { editsDocument, find, save, type Target, unsupportedFormat } from "./documents.ts";
import { notAtRoot, withNewMember } from "./setting.ts";

interface Parsed extends Target {
  readonly values: readonly [Buffer];
}

/** Null if the command changes nothing. */
function newText(db: Database, parsed: Parsed): Buffer | null {
  const { budget } = db;
  const patch = canonicalText(parsed.values[0], budget);
  const { path, text, matches } = find(db, parsed);
  if (text === null && path.steps.length > 0) throw notAtRoot();
  if (text === null) return patch;
  if (matches.length === 0) return withNewMember(text, path, patch, budget);
  const depth = depthOf(patch, budget);
  return rewrite(text, matches, budget, patch.length, (out, source, value, match) => {
    checkDepth(match, depth);
    writeMerged(out, source, value, patch, wholeOf(patch));
  });
}

export const merge = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.merge",
  code: 0x0e03,
  arity: -4,
  flags: ["write", "denyoom"],
  since: "2.6.0",
  summary: "Applies a merge patch to JSON values",
  arguments: "key@0 path json",
  parse(args) {
    if (args.count > 3) throw args.is(3, "format") ? unsupportedFormat() : syntaxError();
    return { key: args.bytes(0), path: args.bytes(1), values: [args.bytes(2)] };
  },
  run({ db }, parsed, reply) {
    const text = db.budget.reading(() => newText(db, parsed));
    if (text === null) return reply.nil();
    save(db, parsed.key, text, "json.merge");
    reply.ok();
  },
});
