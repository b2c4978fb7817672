/**
 * TS._APPEND key samples
 *
 * Reply: OK. Adds packed samples (samples.ts) after the newest one. An import restores a long
 * series with its first samples, and sends the others with this command. It leaves the rules alone,
 * because their restored state already includes all samples.
 * @module
 */
import { ValueSize } from "../../keyspace/budget.ts";
import { defineCommand } from "../command.ts";
import { areOrdered } from "./samples.ts";
import { type Cost, rowBytesMax, Series } from "./series.ts";
import { seriesError } from "./time.ts";

/** The cost of storing this many bytes of packed samples. */
export function sizeOfSamples(bytes: number): ValueSize {
  const row = new ValueSize().add(8 + rowBytesMax);
  const rows = Math.ceil(bytes / rowBytesMax);
  return Object.assign(row, { units: rows * row.units, bytes: rows * row.bytes });
}

export const append = defineCommand<Buffer[]>({
  name: "ts._append",
  code: 0x110a,
  arity: 3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW insert" }],
  group: "server",
  categories: ["keyspace", "dangerous"],
  isSystem: true,
  summary: "Continues the RESTORE of a long time series",
  complexity: "O(samples)",
  arguments: "key@0 samples",
  parse: (args) => args.list(0, 2),
  run({ db }, [key, samples], reply) {
    const series = Series.require(db, key);
    const { head } = series;
    const cost: Cost = sizeOfSamples(samples.length);
    series.addPutCost(cost, -1);
    db.budget.need(cost.units, cost.bytes);
    if (!areOrdered(samples, head.newest?.time ?? -1))
      throw seriesError("the samples must ascend, and follow those of the series");
    for (const rule of head.rules) rule.include(head.newest);
    series.append(samples);
    series.save();
    reply.ok();
  },
});
