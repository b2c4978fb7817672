/**
 * TS.DELETERULE source destination
 *
 * Reply: OK. The destination keeps its samples.
 * https://redis.io/docs/latest/commands/ts.deleterule/
 * @module
 */
import { defineCommand } from "../command.ts";
import { destinationOf, saveAll } from "./links.ts";
import { Series } from "./series.ts";
import { seriesError } from "./time.ts";

export const deleterule = defineCommand<Buffer[]>({
  name: "ts.deleterule",
  code: 0x1109,
  arity: 3,
  flags: ["write", "fast"],
  frees: true,
  keys: { first: 1, last: 2, step: 1 },
  group: "timeseries",
  since: "1.0.0",
  summary: "Ends the rule between two time series",
  complexity: "O(rules)",
  arguments: "source@0 destination@0",
  parse: (args) => args.list(0, 2),
  run({ db }, [from, to], reply) {
    const source = Series.require(db, from);
    const rule = source.head.rules.find(({ destination }) => destination.equals(to));
    const destination = rule && destinationOf(source, rule);
    if (!destination) throw seriesError("compaction rule does not exist");
    source.head.unlink(to);
    destination.head.unlink(from);
    saveAll(db, [source, destination]);
    db.notify("d", "ts.deleterule:src", from);
    db.notify("d", "ts.deleterule:dest", to);
    reply.ok();
  },
});
