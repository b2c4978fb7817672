/**
 * JSON.TYPE key [path]
 *
 * Reply: the kind of each match, such as "integer", or nil for a missing key. In RESP3, Redis wraps
 * this reply in one more array.
 * https://redis.io/docs/latest/commands/json.type/
 * @module
 */
import { kindOf } from "../../json/values.ts";
import { defineCommand } from "../command.ts";
import { find, readsDocument, type Target, targetOf } from "./documents.ts";
import { replyForMatches } from "./reading.ts";

export const type = defineCommand<Target>({
  ...readsDocument,
  name: "json.type",
  arity: -2,
  since: "1.0.0",
  summary: "Shows the types of JSON values",
  arguments: "key@0 path?",
  parse: (args) => targetOf(args, "json.type"),
  run({ db }, target, reply) {
    const found = find(db, target);
    const { path, text, matches } = found;
    if (reply.resp3) reply.array(1);
    if (text === null || (path.isLegacy && matches.length === 0)) reply.nil();
    else replyForMatches(reply, found, (match) => reply.bulkText(kindOf(text, match)));
  },
});
