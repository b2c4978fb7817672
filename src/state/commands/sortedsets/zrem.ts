/**
 * ZREM key member [member ...]
 *
 * Reply: the number of removed members.
 * https://redis.io/docs/latest/commands/zrem/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { type KeyAndMembers, keyAndMembers } from "./arguments.ts";

export const zrem = defineCommand<KeyAndMembers>({
  name: "zrem",
  code: 0x0803,
  arity: -3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  preload: { elements: { first: 1, step: 1 }, isShort: always },
  group: "sorted-set",
  since: "1.2.0",
  summary: "Deletes members from a sorted set",
  complexity: "O(log N) per member",
  arguments: "key@0 member*",
  parse: keyAndMembers,
  run({ db }, { key, members }, reply) {
    const elements = db.sortedSet(key);
    const { length } = elements;
    let removed = 0;
    for (const member of members) if (removed < length && elements.delete(member)) removed++;
    reply.integer(removed);
    if (removed > 0) db.notify("z", "zrem", key);
    if (removed > 0 && removed === length) db.notify("g", "del", key);
  },
});
