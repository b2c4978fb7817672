/**
 * GROUPBY and REDUCE: combines the results of the series that have the same value of a label. For
 * each time, the series are reduced in the order of their names, so the result does not depend on
 * the groups of the cluster that hold them.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { type Budget, sortingUnits } from "../../keyspace/budget.ts";
import type { Args } from "../args.ts";
import { wrongArity } from "../errors.ts";
import { type Aggregator, Bucket } from "./bucket.ts";
import { type Match, replyEntries, replyEntry } from "./label-query.ts";
import {
  chosenLabels,
  type LabelChoice,
  labelValue,
  replyLabels,
  type ShownLabel,
  textOf,
} from "./labels.ts";
import { aggregatorNamed, type RangeQuery, wordAt } from "./range-options.ts";
import { Results } from "./results.ts";
import { seriesError, type Time } from "./time.ts";

interface Grouping {
  readonly label: Buffer;
  readonly reducer: Aggregator;
}

/** The memory and the cost of one value while the series are merged. */
const mergedValueBytes = 64;
const mergedValueUnits = 40;
/** These depend on an order in time, which the values of one time do not have. */
const orderedAggregators: readonly Aggregator[] = ["first", "last", "twa"];

/** Reads `label REDUCE reducer`. */
export function parseGrouping(args: Args, at: number, command: string): Grouping {
  if (at + 2 >= args.count || !args.is(at + 1, "reduce")) throw wrongArity(command);
  const reducer = aggregatorNamed(wordAt(args, at + 2));
  if (reducer === undefined || orderedAggregators.includes(reducer))
    throw seriesError("Invalid reducer type");
  return { label: args.bytes(at), reducer };
}

function reduce(budget: Budget, members: readonly Match[], reducer: Aggregator): Results {
  const byTime = new Map<Time, number[]>();
  for (const [, , bytes] of members) {
    const own = new Results(budget, 1, bytes);
    budget.pay(own.length * mergedValueUnits);
    budget.hold(own.length * mergedValueBytes);
    for (let row = 0; row < own.length; row++)
      byTime.getOrInsertComputed(own.timeAt(row), () => []).push(own.valueAt(row));
  }
  budget.pay(sortingUnits(byTime.size, 0));
  const results = new Results(budget, 1);
  const bucket = new Bucket({ duration: 1, alignment: 0 });
  for (const [time, values] of [...byTime].sort(([one], [other]) => (one < other ? -1 : 1))) {
    bucket.open(0);
    for (const value of values) bucket.add(0, value);
    const isUndefined = bucket.count === 0 && !reducer.startsWith("count");
    results.addTime(time);
    results.addValue(isUndefined ? Number.NaN : bucket.result(reducer));
  }
  return results;
}

/** Writes a map with one list of names, as RESP3 replies have them before the samples. */
export function replyNames(reply: Reply, title: string, names: readonly (string | Buffer)[]): void {
  reply.map(1);
  reply.bulkText(title);
  reply.array(names.length);
  for (const name of names) reply.bulk(Buffer.from(name));
}

/** @param matches - Their labels must include the one of the grouping, if the series has it. */
export function replyGroups(
  reply: Reply,
  budget: Budget,
  matches: readonly Match[],
  { label, reducer }: Grouping,
  { query, choice }: { query: RangeQuery; choice: LabelChoice },
): void {
  const valueIn = ([, labels]: Match): Buffer | null => labelValue(labels, label);
  const labeled = matches.filter((match) => valueIn(match) !== null);
  const groups = [...Map.groupBy(labeled, (match) => textOf(valueIn(match) as Buffer))]
    .sort(([one], [other]) => (one < other ? -1 : 1))
    .map(([, members]) => ({ members, results: reduce(budget, members, reducer) }));
  replyEntries(reply, groups.length);
  for (const { members, results } of groups) {
    const value = valueIn(members[0]) as Buffer;
    const sources = members.map(([key]) => key);
    const derived: ShownLabel[] = [
      [Buffer.from("__reducer__"), Buffer.from(reducer)],
      [Buffer.from("__source__"), Buffer.from(sources.map(textOf).join(","), "latin1")],
    ];
    replyEntry(reply, Buffer.concat([label, Buffer.from("="), value]), reply.resp3 ? 4 : 2);
    replyLabels(reply, chosenLabels([[label, value], ...(reply.resp3 ? [] : derived)], choice));
    if (reply.resp3) {
      replyNames(reply, "reducers", [reducer]);
      replyNames(reply, "sources", sources);
    }
    results.reply(reply, query);
  }
}
