/**
 * JSON.STRAPPEND key [path] value
 *
 * Reply: the new length of each string, in bytes. The value is a JSON string, with its quotes.
 * https://redis.io/docs/latest/commands/json.strappend/
 * @module
 */

import { canonicalText } from "../../json/canonical.ts";
import { wholeOf } from "../../json/text.ts";
import { kindOf, stringLength } from "../../json/values.ts";
import { jsonPrice } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { wrongArity } from "../errors.ts";
import { defaultPath, editsDocument, type Target, wrongKind } from "./documents.ts";
import { editMatches, replyWithLengths } from "./editing.ts";

interface Parsed extends Target {
  readonly values: readonly [Buffer];
}

export const strappend = defineCommand<Parsed>({
  ...editsDocument,
  name: "json.strappend",
  code: 0x0e0b,
  arity: -3,
  flags: ["write", "denyoom"],
  since: "1.0.0",
  summary: "Adds text at the end of JSON strings",
  arguments: "key@0 path? json",
  parse(args) {
    if (args.count > 3) throw wrongArity("json.strappend");
    const path = args.count === 3 ? args.bytes(1) : defaultPath;
    return { key: args.bytes(0), path, values: [args.bytes(args.count - 1)] };
  },
  run({ db }, parsed, reply) {
    const suffix = canonicalText(parsed.values[0], db.budget);
    const kind = kindOf(suffix, wholeOf(suffix));
    if (kind !== "string") throw wrongKind("string", kind);
    const added = stringLength(suffix, wholeOf(suffix));
    const edited = editMatches<number>(db, parsed, {
      event: "json.strappend",
      kinds: ["string"],
      mismatch: "not a string",
      addedBytes: suffix.length,
      edit(out, text, value) {
        out.budget.pay((value.end - value.start) * jsonPrice.scannedByte);
        out.add(text, value.start, value.end - 1);
        out.add(suffix, 1);
        return stringLength(text, value) + added;
      },
    });
    replyWithLengths(reply, edited);
  },
});
