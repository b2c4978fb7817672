/**
 * HEXPIREAT key unix-time-seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
 *
 * Reply: a number for each field; see `runFieldExpiring`.
 * https://redis.io/docs/latest/commands/hexpireat/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitExat } from "../expiry.ts";
import { conditionAndFields, fieldExpiring, runFieldExpiring } from "./field-expiring.ts";
import type { Fields } from "./fields.ts";

export const hexpireat = defineCommand<Fields>({
  ...fieldExpiring,
  name: "hexpireat",
  code: 0x0509,
  summary: "Makes hash fields expire at a Unix time in seconds",
  arguments: `key@0 unix-time-seconds:unix-time ${conditionAndFields}`,
  run: (context, parsed, reply) => runFieldExpiring(context, parsed, reply, unitExat, "hexpireat"),
});
