/**
 * OBJECT FREQ key
 *
 * Reply: the logarithmic number of accesses on this node, 0 to 255, or nil if the key is absent. An
 * error unless `maxmemory-policy` is an LFU policy.
 * https://redis.io/docs/latest/commands/object-freq/
 * @module
 */
import { CommandError } from "../../../keyspace/errors.ts";
import { defineCommand } from "../../command.ts";

const notCounted =
  "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that " +
  "when switching between policies at runtime LRU and LFU data will take some time to adjust.";

export const freq = defineCommand<Buffer>({
  name: "object|freq",
  code: 0,
  isLocal: true,
  arity: 3,
  flags: ["readonly"],
  keys: { first: 2, last: 2, step: 1 },
  keySpecs: [{ flags: "RO" }],
  tips: ["nondeterministic_output"],
  group: "generic",
  since: "4.0.0",
  summary: "Shows on a logarithmic scale how often this node uses a key",
  complexity: "O(1)",
  arguments: "key@0",
  parse: (args) => args.bytes(0),
  run({ db }, key, reply) {
    const accesses = db.accesses(key);
    if (accesses === null) reply.nil();
    else if (accesses.frequency === null) throw new CommandError(notCounted);
    else reply.integer(accesses.frequency);
  },
});
