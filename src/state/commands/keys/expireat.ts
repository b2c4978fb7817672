/**
 * EXPIREAT key unix-time-seconds [NX | XX | GT | LT]
 *
 * Reply: 1 if the expiry was set, 0 if the key is absent or the condition is false. A time in the
 * past deletes the key.
 * https://redis.io/docs/latest/commands/expireat/
 * @module
 */
import { always, defineCommand } from "../command.ts";
import { unitExat } from "../expiry.ts";
import { type Expiring, parseExpiring, runExpiring } from "./expiring.ts";

export const expireat = defineCommand<Expiring>({
  name: "expireat",
  code: 0x0108,
  arity: -3,
  flags: ["write", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  preload: { isShort: always },
  group: "generic",
  since: "1.2.0",
  summary: "Makes a key expire at a Unix time in seconds",
  complexity: "O(1)",
  arguments: "key@0 unix-time-seconds:unix-time condition^7.0.0?{nx=|xx=|gt=|lt=}",
  parse: parseExpiring,
  run: (context, parsed, reply) => runExpiring(context, parsed, reply, unitExat, "expireat"),
});
