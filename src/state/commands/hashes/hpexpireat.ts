/**
 * HPEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
 *
 * Reply: a number for each field; see `runFieldExpiring`.
 * https://redis.io/docs/latest/commands/hpexpireat/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unitPxat } from "../expiry.ts";
import { conditionAndFields, fieldExpiring, runFieldExpiring } from "./field-expiring.ts";
import type { Fields } from "./fields.ts";

export const hpexpireat = defineCommand<Fields>({
  ...fieldExpiring,
  name: "hpexpireat",
  code: 0x050a,
  summary: "Makes hash fields expire at a Unix time in milliseconds",
  arguments: `key@0 unix-time-milliseconds:unix-time ${conditionAndFields}`,
  run: (context, parsed, reply) => runFieldExpiring(context, parsed, reply, unitPxat, "hpexpireat"),
});
