/**
 * HPEXPIRE key milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
 *
 * Reply: a number for each field; see `runFieldExpiring`.
 * https://redis.io/docs/latest/commands/hpexpire/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitPx } from "../expiry.ts";
import { conditionAndFields, fieldExpiring, runFieldExpiring } from "./field-expiring.ts";
import type { Fields } from "./fields.ts";

export const hpexpire = defineCommand<Fields>({
  ...fieldExpiring,
  name: "hpexpire",
  code: 0x0508,
  summary: "Makes hash fields expire after a number of milliseconds",
  arguments: `key@0 milliseconds:integer ${conditionAndFields}`,
  run: (context, parsed, reply) => runFieldExpiring(context, parsed, reply, unitPx, "hpexpire"),
});
