/**
 * LMPOP numkeys key [key ...] LEFT | RIGHT [COUNT count]
 *
 * Removes up to `count` elements from the first list that exists. Reply: an array of its key and an
 * array of the elements; a nil array if no list exists. Complexity: O(keys + count).
 * https://redis.io/docs/latest/commands/lmpop/
 * @module
 */
import { defineCommand } from "../command.ts";
import { type MultiPop, parseMultiPop, popMany } from "./multi-pop.ts";

export const lmpop = defineCommand<MultiPop>({
  name: "lmpop",
  code: 0x060d,
  arity: -4,
  flags: ["write", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RW access delete", keys: { countAt: 1 } }],
  frees: true,
  group: "list",
  since: "7.0.0",
  summary: "Pop elements from a list",
  complexity:
    "O(N+M) where N is the number of provided keys and M is the number of elements returned.",
  parse: (args) => parseMultiPop(args, 0),
  preload({ db }, { keys }, needs) {
    for (const key of keys) needs.read(db, key);
  },
  run({ db }, call, reply) {
    for (const key of call.keys) {
      const list = db.list(key);
      if (list.length === 0) continue;
      popMany(db, key, list, call, reply);
      return;
    }
    reply.nilArray();
  },
});
