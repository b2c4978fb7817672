/**
 * HTTL key FIELDS numfields field [field ...]
 *
 * Reply: a number for each field; -1 without expiry, -2 if there is no such field.
 * https://redis.io/docs/latest/commands/httl/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitEx } from "../expiry.ts";
import { fieldLifetime, runFieldLifetime } from "./field-lifetime.ts";
import type { Fields } from "./fields.ts";

export const httl = defineCommand<Fields>({
  ...fieldLifetime,
  name: "httl",
  tips: ["nondeterministic_output"],
  summary: "Shows how many seconds hash fields have left",
  run: (context, parsed, reply) => runFieldLifetime(context, parsed, reply, unitEx),
});
