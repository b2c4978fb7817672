/**
 * JSON.RESP key [path]
 *
 * Reply: each match as nested RESP values. An array begins with the status "[", an object begins
 * with "{", and a boolean is the status "true" or "false".
 * https://redis.io/docs/latest/commands/json.resp/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { Children, countOf, type Range } from "../../json/text.ts";
import { isTrue, kindOf, stringOf } from "../../json/values.ts";
import type { Budget } from "../../keyspace/budget.ts";
import { jsonPrice } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { jsonNumberOf, replyWithNumber } from "./arithmetic.ts";
import { find, readsDocument, type Target, targetOf } from "./documents.ts";
import { replyForMatches } from "./reading.ts";

function writeValue(reply: Reply, text: Buffer, value: Range, budget: Budget): void {
  const kind = kindOf(text, value);
  budget.pay(jsonPrice.conversion + (value.end - value.start) * jsonPrice.scannedByte);
  if (kind === "null") reply.nil();
  else if (kind === "boolean") reply.simple(String(isTrue(text, value)));
  else if (kind === "string") reply.bulk(stringOf(text, value));
  else if (kind !== "array" && kind !== "object") replyWithNumber(reply, jsonNumberOf(text, value));
  else {
    const isObject = kind === "object";
    reply.array(1 + (isObject ? 2 : 1) * countOf(text, value.start, budget));
    reply.simple(isObject ? "{" : "[");
    for (const child = new Children(text, value.start, budget); child.next();) {
      if (isObject) writeValue(reply, text, { start: child.from, end: child.start - 1 }, budget);
      writeValue(reply, text, child, budget);
    }
  }
}

export const resp = defineCommand<Target>({
  ...readsDocument,
  name: "json.resp",
  arity: -2,
  since: "1.0.0",
  summary: "Reads JSON values as nested arrays of the protocol",
  arguments: "key@0 path?",
  parse: (args) => targetOf(args, "json.resp"),
  run({ db }, target, reply) {
    const found = find(db, target);
    const { text } = found;
    if (text === null) reply.nil();
    else replyForMatches(reply, found, (match) => writeValue(reply, text, match, db.budget));
  },
});
