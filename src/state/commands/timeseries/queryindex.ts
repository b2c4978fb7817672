/**
 * TS.QUERYINDEX filter [filter ...]
 *
 * Reply: the names of the series that pass all filters.
 * https://redis.io/docs/latest/commands/ts.queryindex/
 * @module
 */
import { defineLabelQuery } from "./label-query.ts";
import { parseFilters } from "./labels.ts";

const noResults = Buffer.alloc(0);

export const queryindex = defineLabelQuery({
  name: "ts.queryindex",
  arity: -2,
  since: "1.0.0",
  summary: "Lists the time series whose labels pass a filter",
  arguments: "filter*",
  parse: (args) => ({ filters: parseFilters(args, 0, args.count) }),
  read: ({ key }) => [key, [], noResults],
  write(reply, matches) {
    reply.set(matches.length);
    for (const [key] of matches) reply.bulk(key);
  },
});
