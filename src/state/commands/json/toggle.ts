/**
 * JSON.TOGGLE key path
 *
 * Reply: the new value of each boolean as 1 or 0. A legacy path gets "true" or "false".
 * https://redis.io/docs/latest/commands/json.toggle/
 * @module
 */
import { isTrue } from "../../json/values.ts";
import { defineCommand } from "../command.ts";
import { editsDocument, type Target, targetOf } from "./documents.ts";
import { type Editor, editMatches, lastResult, replyWithAll } from "./editing.ts";

const negation: Editor<boolean> = {
  event: "json.toggle",
  kinds: ["boolean"],
  mismatch: "not a bool",
  edit(out, text, value) {
    const result = !isTrue(text, value);
    out.ascii(String(result));
    return result;
  },
};

export const toggle = defineCommand<Target>({
  ...editsDocument,
  name: "json.toggle",
  code: 0x0e07,
  arity: 3,
  flags: ["write", "denyoom"],
  since: "2.0.0",
  summary: "Negates JSON booleans",
  arguments: "key@0 path",
  parse: (args) => targetOf(args, "json.toggle"),
  run({ db }, target, reply) {
    const edited = editMatches(db, target, negation);
    if (edited.path.isLegacy) reply.bulkText(String(lastResult(edited)));
    else replyWithAll(reply, edited, (result) => reply.integer(Number(result)));
  },
});
