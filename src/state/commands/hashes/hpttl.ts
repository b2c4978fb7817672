/**
 * HPTTL key FIELDS numfields field [field ...]
 *
 * Reply: a number for each field; -1 without expiry, -2 if there is no such field.
 * https://redis.io/docs/latest/commands/hpttl/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitPx } from "../expiry.ts";
import { fieldLifetime, runFieldLifetime } from "./field-lifetime.ts";
import type { Fields } from "./fields.ts";

export const hpttl = defineCommand<Fields>({
  ...fieldLifetime,
  name: "hpttl",
  tips: ["nondeterministic_output"],
  summary: "Shows how many milliseconds hash fields have left",
  run: (context, parsed, reply) => runFieldLifetime(context, parsed, reply, unitPx),
});
