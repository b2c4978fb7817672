/**
 * LSET key index element
 *
 * Reply: OK. A negative index counts from the end.
 * https://redis.io/docs/latest/commands/lset/
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { noSuchKey } from "../errors.ts";

interface Parsed {
  readonly key: Buffer;
  /** Redis parses the index only if the key exists. */
  readonly args: Args;
}

export const lset = defineCommand<Parsed>({
  name: "lset",
  code: 0x0607,
  arity: 4,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "list",
  since: "1.0.0",
  summary: "Replaces the element at a position in a list",
  complexity: "O(log N)",
  arguments: "key@0 index:integer element",
  parse: (args) => ({ key: args.bytes(0), args }),
  run({ db }, { key, args }, reply) {
    const list = db.list(key);
    if (list.length === 0) throw noSuchKey();
    const index = args.long(1);
    const at = index < 0 ? index + list.length : index;
    if (at < 0 || at >= list.length) throw new CommandError("ERR index out of range");
    list.set(at, args.bytes(2));
    db.notify("l", "lset", key);
    reply.ok();
  },
});
