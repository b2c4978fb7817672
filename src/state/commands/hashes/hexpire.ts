/**
 * HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
 *
 * Reply: a number for each field; see `runFieldExpiring`.
 * https://redis.io/docs/latest/commands/hexpire/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitEx } from "../expiry.ts";
import { conditionAndFields, fieldExpiring, runFieldExpiring } from "./field-expiring.ts";
import type { Fields } from "./fields.ts";

export const hexpire = defineCommand<Fields>({
  ...fieldExpiring,
  name: "hexpire",
  code: 0x0507,
  summary: "Makes hash fields expire after a number of seconds",
  arguments: `key@0 seconds:integer ${conditionAndFields}`,
  run: (context, parsed, reply) => runFieldExpiring(context, parsed, reply, unitEx, "hexpire"),
});
