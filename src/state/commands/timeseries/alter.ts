/**
 * TS.ALTER key [RETENTION ms] [CHUNK_SIZE bytes] [DUPLICATE_POLICY policy] [IGNORE time value]
 *   [LABELS [name value ...]]
 *
 * Reply: OK. It changes only what it names. LABELS replaces all labels.
 * https://redis.io/docs/latest/commands/ts.alter/
 * @module
 */
import type { Args } from "../args.ts";
import { defineCommand } from "../command.ts";
import { saveAll } from "./links.ts";
import { addsLabels, applyOptions, optionSyntax } from "./options.ts";
import { Series } from "./series.ts";

const { retention, chunkSize, policy, ignore, labels } = optionSyntax;

export const alter = defineCommand<Args>({
  name: "ts.alter",
  code: 0x1102,
  arity: -2,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW update" }],
  group: "timeseries",
  since: "1.0.0",
  summary: "Changes the retention, the labels or other settings of a time series",
  complexity: "O(labels)",
  arguments: `key@0 ${retention} ${chunkSize} ${policy} ${ignore} ${labels}`,
  parse: (args) => args,
  addsLabels,
  run({ db }, args, reply) {
    const key = args.bytes(0);
    const series = Series.require(db, key);
    const hadLabels = series.head.hasLabels;
    applyOptions(series.head, args, 1);
    saveAll(db, [series]);
    if (hadLabels || series.head.hasLabels) db.mark("labels", key);
    db.notify("d", "ts.alter", key);
    reply.ok();
  },
});
