/**
 * JSON.OBJKEYS key [path]
 *
 * Reply: the names of each object's members, in their order.
 * https://redis.io/docs/latest/commands/json.objkeys/
 * @module
 */
import { Children, countOf } from "../../json/text.ts";
import { stringOf } from "../../json/values.ts";
import { price } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { find, readsDocument, type Target, targetOf } from "./documents.ts";
import { inspect } from "./reading.ts";

export const objkeys = defineCommand<Target>({
  ...readsDocument,
  name: "json.objkeys",
  arity: -2,
  since: "1.0.0",
  summary: "Lists the member names of JSON objects",
  arguments: "key@0 path?",
  parse: (args) => targetOf(args, "json.objkeys"),
  run({ db }, target, reply) {
    const { budget } = db;
    inspect(reply, find(db, target), {
      kind: "object",
      allowsNoMatch: true,
      mismatch: "not an object",
      write(text, object) {
        reply.array(countOf(text, object.start, budget));
        for (const member = new Children(text, object.start, budget); member.next();) {
          budget.pay(price.search);
          reply.bulk(stringOf(text, { start: member.from, end: member.start - 1 }));
        }
      },
    });
  },
});
