/**
 * OBJECT ENCODING key
 *
 * Reply: the encoding that Redis would use ("int", "embstr", "raw"), or nil if the key is absent.
 * https://redis.io/docs/latest/commands/object-encoding/
 * @module
 */
import { defineCommand } from "../../command.ts";

export const encoding = defineCommand<Buffer>({
  name: "object|encoding",
  code: 0,
  arity: 3,
  flags: ["readonly"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RO" }],
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "2.2.3",
  summary: "Names the encoding that Redis would use for a value",
  complexity: "O(1)",
  arguments: "key@0",
  touches: false,
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const name = db.encoding(key);
    if (name === null) reply.nil();
    else reply.bulkText(name);
  },
});
