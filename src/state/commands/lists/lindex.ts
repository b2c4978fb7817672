/**
 * LINDEX key index
 *
 * Reply: the element, or nil if there is none. A negative index counts from the end.
 * https://redis.io/docs/latest/commands/lindex/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { writeElements } from "./elements.ts";

interface Parsed {
  readonly key: Buffer;
  /** Redis parses the index only if the key exists. */
  readonly args: Args;
}

export const lindex = defineCommand<Parsed>({
  name: "lindex",
  code: 0,
  arity: 3,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "list",
  since: "1.0.0",
  summary: "Reads the element at a position in a list",
  complexity: "O(log N)",
  arguments: "key@0 index:integer",
  parse: (args) => ({ key: args.bytes(0), args }),
  run({ db }, { key, args }, reply) {
    const list = db.list(key);
    if (list.length === 0) return reply.nil();
    const index = args.long(1);
    const at = index < 0 ? index + list.length : index;
    if (at < 0 || at >= list.length) reply.nil();
    else writeElements(list, at, 1, reply);
  },
});
