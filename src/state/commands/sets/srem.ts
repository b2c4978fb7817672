/**
 * SREM key member [member ...]
 *
 * Reply: the number of removed members. The key disappears with its last member.
 * https://redis.io/docs/latest/commands/srem/
 * @module
 */
import type { Args } from "../args.ts";
import { always, defineCommand } from "../command.ts";

export const srem = defineCommand<Args>({
  name: "srem",
  code: 0x0702,
  arity: -3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  preload: { pages: "named", elements: { first: 1, step: 1 }, isShort: always },
  group: "set",
  since: "1.0.0",
  summary: "Deletes members from a set",
  complexity: "O(log N) per member",
  arguments: "key@0 member*",
  parse: (args) => args,
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const set = db.set(key);
    let removed = 0;
    for (let i = 1; i < args.count && set.length > 0; i++) if (set.delete(args.bytes(i))) removed++;
    if (removed > 0) {
      db.notify("s", "srem", key);
      if (set.length === 0) db.notify("g", "del", key);
    }
    reply.integer(removed);
  },
});
