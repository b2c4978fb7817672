/**
 * Re-evaluates the clients that are blocked on the given keys, because time has passed. Their node
 * proposes this write. Clients cannot call it. Arguments: the keys.
 * @module
 */
import { defineCommand } from "../command.ts";
import { keysFrom } from "../key-args.ts";

export const wakeKeys = defineCommand<Buffer[]>({
  name: "wakekeys",
  code: 0x0a15,
  arity: -2,
  flags: ["write"],
  keys: { first: 0, last: 0, step: 0 },
  group: "server",
  isOwn: true,
  summary: "Serve waiting clients whose time has come",
  parse: (args) => keysFrom(args, 0),
  run({ db }, keys, reply) {
    for (const key of keys) db.wake(key);
    reply.ok();
  },
});
