/**
 * SADD key member [member ...]
 *
 * Reply: the number of new members.
 * https://redis.io/docs/latest/commands/sadd/
 * @module
 */

import { requireRoom } from "../../keyspace/element-limit.ts";
import type { Args } from "../args.ts";
import { always, defineCommand } from "../command.ts";
import { isInteger } from "./elements.ts";

/** With more members, the write is logged without checking whether it changes anything. */
const polledMembersMax = 64;

export const sadd = defineCommand<Args>({
  name: "sadd",
  code: 0x0701,
  arity: -3,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  preload: { pages: "named", elements: { first: 1, step: 1 }, isShort: always },
  group: "set",
  since: "1.0.0",
  summary: "Adds members to a set and counts the new ones",
  complexity: "O(log N) per member",
  arguments: "key@0 member*",
  parse: (args) => args,
  changesNothing({ db }, args) {
    const set = db.set(args.bytes(0));
    if (args.count > polledMembersMax + 1) return false;
    for (let i = 1; i < args.count; i++) if (!set.has(args.bytes(i))) return false;
    return set.keepsEncodingFor(args.count - 1);
  },
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const set = db.set(key);
    requireRoom(set);
    set.beginAdds(args.count - 1, set.length === 0 && !isInteger(args.bytes(1)));
    let added = 0;
    for (let i = 1; i < args.count; i++) if (set.add(args.bytes(i))) added++;
    if (added > 0) db.notify("s", "sadd", key);
    reply.integer(added);
  },
});
