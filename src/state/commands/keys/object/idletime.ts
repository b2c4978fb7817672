/**
 * OBJECT IDLETIME key
 *
 * Reply: whole seconds since the last access on this node, or nil if the key is absent. An error if
 * `maxmemory-policy` is an LFU policy.
 * https://redis.io/docs/latest/commands/object-idletime/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";

const notKept =
  "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when " +
  "switching between policies at runtime LRU and LFU data will take some time to adjust.";

export const idletime = defineCommand<Buffer>({
  name: "object|idletime",
  code: 0,
  isLocal: true,
  arity: 3,
  flags: ["readonly"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RO" }],
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "2.2.3",
  summary: "Shows for how many seconds this node has not used a key",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const accesses = db.accesses(key);
    if (accesses === null) reply.nil();
    else if (accesses.idleSeconds === null) throw new CommandError(notKept);
    else reply.integer(accesses.idleSeconds);
  },
});
