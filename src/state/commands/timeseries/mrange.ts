/**
 * TS.MRANGE from to [the options of TS.RANGE] [WITHLABELS | SELECTED_LABELS name ...]
 *   FILTER filter ... [GROUPBY label REDUCE reducer]
 * TS.MREVRANGE has the same arguments.
 *
 * Reply: the name, the labels and the range of each series that passes all filters, or of each
 * group.
 * https://redis.io/docs/latest/commands/ts.mrange/
 * @module
 */
import type { Args } from "../args.ts";
import type { CommandSpec } from "../command.ts";
import { parseGrouping, replyGroups, replyNames } from "./grouping.ts";
import {
  defineLabelQuery,
  parseSelection,
  replyEntries,
  replyEntry,
  selectionSyntax,
} from "./label-query.ts";
import { chosenLabels, replyLabels } from "./labels.ts";
import { afterKeyword } from "./options.ts";
import { keywordsIn, parseRange, rangeSyntax } from "./range-options.ts";
import { rangeOf } from "./ranges.ts";
import { Results } from "./results.ts";
import { seriesError } from "./time.ts";

const firstOption = 2;

function parse(args: Args, name: string, isReverse: boolean) {
  const selection = parseSelection(args, firstOption);
  const groupAt = afterKeyword(args, selection.filtersEnd, "groupby");
  const grouping = groupAt < 0 ? null : parseGrouping(args, groupAt, name);
  // The name of a label or a reducer, such as `count`, is no option.
  const keywords = new Map([
    ...(groupAt < 0 ? [] : keywordsIn(args, groupAt + 3)),
    ...keywordsIn(args, firstOption, groupAt < 0 ? args.count : groupAt),
  ]);
  const query = parseRange(args, 0, keywords, isReverse);
  const aggregators = query.aggregation?.aggregators ?? [];
  if (grouping !== null && aggregators.length > 1)
    throw seriesError("GROUPBY is not allowed when multiple aggregators are specified");
  return { ...selection, query, aggregators, grouping };
}

function define(name: string, since: string, isReverse: boolean): CommandSpec {
  const order = isReverse ? "newest" : "oldest";
  return defineLabelQuery({
    name,
    arity: -4,
    since,
    summary: `Reads a range of each time series whose labels pass a filter, ${order} first`,
    arguments: `${rangeSyntax} ${selectionSyntax} groupby?{label=GROUPBY reducer=REDUCE}`,
    parse: (args) => parse(args, name, isReverse),
    read(series, { query, choice, grouping }) {
      const labels = chosenLabels(series.head.labels, grouping ? [grouping.label] : choice);
      return [series.key, labels, rangeOf(series, query).bytes];
    },
    write(reply, matches, parsed, { context }) {
      const { budget } = context.db;
      const { grouping, aggregators, query } = parsed;
      if (grouping !== null) return replyGroups(reply, budget, matches, grouping, parsed);
      replyEntries(reply, matches.length);
      for (const [key, labels, bytes] of matches) {
        replyEntry(reply, key, reply.resp3 ? 3 : 2);
        replyLabels(reply, labels);
        if (reply.resp3) replyNames(reply, "aggregators", aggregators);
        new Results(budget, Math.max(1, aggregators.length), bytes).reply(reply, query);
      }
    },
  });
}

export const mrange = define("ts.mrange", "1.0.0", false);
export const mrevrange = define("ts.mrevrange", "1.4.0", true);
