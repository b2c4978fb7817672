/**
 * TS.CREATE key [RETENTION ms] [ENCODING COMPRESSED | UNCOMPRESSED] [CHUNK_SIZE bytes]
 *   [DUPLICATE_POLICY policy] [IGNORE time value] [LABELS name value ...]
 *
 * Reply: OK.
 * https://redis.io/docs/latest/commands/ts.create/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { saveAll } from "./links.ts";
import { addsLabels, newHead, optionSyntax } from "./options.ts";
import { Series } from "./series.ts";
import { seriesError } from "./time.ts";

const { onDuplicate: _, ...options } = optionSyntax;

export const create = defineCommand<Args>({
  name: "ts.create",
  code: 0x1101,
  arity: -2,
  flags: ["write", "denyoom", "fast"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "timeseries",
  since: "1.0.0",
  summary: "Creates an empty time series",
  complexity: "O(1)",
  arguments: `key@0 ${Object.values(options).join(" ")}`,
  parse: (args) => args,
  addsLabels,
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const head = newHead(args, 1);
    if (db.exists(key)) throw seriesError("key already exists");
    const series = Series.create(db, key, head);
    saveAll(db, [series]);
    series.announce();
    db.notify("d", "ts.create", key);
    reply.ok();
  },
});
