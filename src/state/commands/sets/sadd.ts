/**
 * SADD key member [member ...]
 *
 * Reply: the number of new members. Complexity: O(members).
 * https://redis.io/docs/latest/commands/sadd/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";

export const sadd = defineCommand<Args>({
  name: "sadd",
  code: 0x0701,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "set",
  since: "1.0.0",
  summary: "Add one or more members to a set",
  complexity:
    "O(1) for each element added, so O(N) to add N elements when the command is called with " +
    "multiple arguments.",
  parse: (args) => args,
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const set = db.set(key);
    let added = 0;
    for (let i = 1; i < args.count; i++) if (set.add(args.bytes(i))) added++;
    if (added > 0) db.notify("s", "sadd", key);
    reply.integer(added);
  },
});
