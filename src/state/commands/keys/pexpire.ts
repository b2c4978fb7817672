/**
 * PEXPIRE key milliseconds [NX | XX | GT | LT]
 *
 * Reply: 1 if the expiry was set, 0 if the key is absent or the condition is false. A time in the
 * past deletes the key.
 * https://redis.io/docs/latest/commands/pexpire/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { unitPx } from "../expiry.ts";
import { type Expiring, parseExpiring, runExpiring } from "./expiring.ts";

export const pexpire = defineCommand<Expiring>({
  name: "pexpire",
  code: 0x0107,
  arity: -3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  preload: { isShort: always },
  group: "generic",
  since: "2.6.0",
  summary: "Makes a key expire after a number of milliseconds",
  complexity: "O(1)",
  arguments: "key@0 milliseconds:integer condition^7.0.0?{nx=|xx=|gt=|lt=}",
  parse: parseExpiring,
  run: (context, parsed, reply) => runExpiring(context, parsed, reply, unitPx, "pexpire"),
});
