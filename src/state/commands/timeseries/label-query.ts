/**
 * What the queries by label share. The node's index of labels suggests candidates, and each is then
 * read and tested, so an expired series never appears. With several groups, each finds and reads
 * its own series, and the node that the client has asked merges them in the order of their names.
 *
 * Hazard: these commands name no keys, so the ordinary ACL check does not cover them. A query fails
 * if it matches a series that its user may not read.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { price, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { InvertedIndex } from "../../search/index/inverted-index.ts";
import type { IndexView } from "../../search/query/index-view.ts";
import { absent } from "../../search/structures/dictionary.ts";
import { Args } from "../args.ts";
import type { CommandDefinition, CommandSpec } from "../command.ts";
import { defineSearchCommand, type SearchCall } from "../search/define.ts";
import {
  type Filter,
  isSelective,
  type LabelChoice,
  parseFilters,
  passes,
  type ShownLabel,
  termOf,
} from "./labels.ts";
import { isRangeKeyword, wordAt } from "./range-options.ts";
import { Series } from "./series.ts";
import { seriesError } from "./time.ts";

/** What a query reports of one series. It has the form in which groups exchange it. */
export type Match = readonly [key: Buffer, labels: readonly ShownLabel[], results: Buffer];

/** The memory of a candidate's record and of its objects, without its head. */
const candidateBytes = 512;
/** The cost of comparing a label with a filter. */
const labelUnits = 20;
const selectedLabelsMax = 50;

const forbidden =
  "NOPERM The filter matches a time series that this user may not read. Use a narrower filter";

/** The documents that have a term of each selective filter. */
function candidatesOf(view: IndexView, filters: readonly Filter[]): number[] {
  const { budget, documents, ownedSlots } = view;
  const inverted = view.index.of(view.schema.fields[0]).inverted as InvertedIndex;
  const lists = filters.filter(isSelective).map(({ name, values }) => {
    budget.pay(values.size * price.search);
    const terms = [...values].map((value) => inverted.terms.findText(termOf(name, value)));
    return terms.filter((term) => term !== absent);
  });
  const sizeOf = (terms: readonly number[]): number =>
    terms.reduce((sum, term) => sum + inverted.documentFrequency(term), 0);
  const [shortest, ...others] = lists.sort((one, other) => sizeOf(one) - sizeOf(other));
  const checks = others.flat().length;
  const found = new Set<number>();
  for (const term of shortest) {
    const postings = inverted.postings.view(term);
    for (let at = 0; at < postings.length; at += 2) {
      const doc = postings[at];
      budget.pay((1 + checks) * price.visit);
      if (ownedSlots?.[documents.slotOf(doc)] === 0) continue;
      if (others.every((terms) => terms.some((one) => inverted.termFrequency(one, doc) > 0)))
        found.add(doc);
    }
  }
  return [...found];
}

/**
 * Reads this group's series that pass the filters.
 * @param keyed - The command as if it had a key, for the check of permissions.
 */
function* matchingSeries(call: SearchCall, keyed: CommandSpec, filters: readonly Filter[]) {
  const { db, inner } = call.context;
  const { budget } = db;
  const handle = call.search.labelsOf(db.number);
  if (handle === null) return;
  const view = call.open(handle);
  const candidates = candidatesOf(view, filters);
  budget.hold(candidates.length * candidateBytes);
  view.prefetch(candidates);
  for (const doc of candidates) {
    const series = Series.find(db, Buffer.from(view.documents.keyOf(doc)));
    if (series === null) continue;
    const { key, head } = series;
    const { labels } = head;
    budget.hold(key.length + 2 * (head.descriptionBytes + head.newestRow.length));
    budget.pay(labels.length * (filters.length + 4) * labelUnits);
    if (!passes(labels, filters)) continue;
    if (
      call.userName !== null &&
      inner?.permissions.refusal(keyed.name, keyed, Args.of(key), db.number)
    )
      throw new CommandError(forbidden);
    yield series;
  }
}

interface LabelQuery<Parsed>
  extends Pick<CommandDefinition, "name" | "arity" | "since" | "summary" | "arguments"> {
  parse(args: Args): Parsed;
  read(series: Series, parsed: Parsed): Match;
  /** @param matches - In the order of their names. */
  write(reply: Reply, matches: readonly Match[], parsed: Parsed, call: SearchCall): void;
}

export function defineLabelQuery<Parsed extends { readonly filters: readonly Filter[] }>({
  parse,
  read,
  write,
  ...described
}: LabelQuery<Parsed>): CommandSpec {
  const own = (call: SearchCall, parsed: Parsed): Match[] =>
    matchingSeries(call, keyed, parsed.filters)
      .map((series) => read(series, parsed))
      .toArray();
  const answer = (call: SearchCall, parsed: Parsed, matches: Match[], reply: Reply): void => {
    const bytes = matches.reduce((sum, [key]) => sum + key.length, 0);
    call.context.db.budget.pay(4 * sortingUnits(matches.length, bytes));
    matches.sort(([one], [other]) => one.compare(other));
    write(reply, matches, parsed, call);
  };
  const spec: CommandSpec = defineSearchCommand<Parsed>({
    ...described,
    group: "timeseries",
    complexity: "O(series with the rarest label of the filter), plus the samples that are read",
    parse: (_, args) => parse(args),
    run: (call, parsed, reply) => answer(call, parsed, own(call, parsed), reply),
    part: (call, parsed, out) => out.write(own(call, parsed)),
    merge(call, parsed, reply) {
      // The groups need not agree on any definition of a search index.
      const { parts } = call.firstRound("");
      const matches = parts.flatMap((part) => call.readerOf(part).read<Match[]>());
      answer(call, parsed, matches, reply);
    },
  });
  const keyed: CommandSpec = { ...spec, keys: { first: 1, last: 1, step: 1 } };
  return spec;
}

/** In the notation of syntax.ts. */
export const selectionSyntax = "labels?{withlabels=|label='SELECTED_LABELS'*} filter=FILTER*";

/** The arguments with which TS.MGET and the ranges choose series, and the labels to show. */
interface Selection {
  readonly filters: readonly Filter[];
  readonly choice: LabelChoice;
  /** The position after the last filter. */
  readonly filtersEnd: number;
}

const isKeyword = (word: string): boolean =>
  isRangeKeyword(word) || ["withlabels", "selected_labels", "filter", "groupby"].includes(word);

export function parseSelection(args: Args, first: number): Selection {
  const find = (from: number, test: (word: string) => boolean): number => {
    let at = from;
    while (at < args.count && !test(wordAt(args, at))) at++;
    return at;
  };
  const filterAt = find(first, (word) => word === "filter");
  if (filterAt === args.count) throw seriesError("missing FILTER argument");
  const filtersEnd = find(filterAt + 1, isKeyword);
  if (filtersEnd === filterAt + 1) throw seriesError("missing labels for filter argument");
  const filters = parseFilters(args, filterAt + 1, filtersEnd);
  const hasAll = find(first, (word) => word === "withlabels") < args.count;
  const namesAt = find(first, (word) => word === "selected_labels") + 1;
  if (namesAt > args.count) return { filters, choice: hasAll ? "all" : [], filtersEnd };
  if (hasAll) throw seriesError("cannot accept WITHLABELS and SELECT_LABELS together");
  const count = find(namesAt, isKeyword) - namesAt;
  if (count === 0) throw seriesError("SELECT_LABELS should have at least 1 parameter");
  if (count > selectedLabelsMax) throw seriesError("reached max size for SELECT_LABELS");
  return { filters, choice: args.list(namesAt, count), filtersEnd };
}

/** Begins a reply that has one entry for each name. */
export function replyEntries(reply: Reply, count: number): void {
  reply[reply.resp3 ? "map" : "array"](count);
}

/** Begins one of these entries. @param parts - The number of values that follow the name. */
export function replyEntry(reply: Reply, name: Buffer, parts: number): void {
  if (!reply.resp3) reply.array(1 + parts);
  reply.bulk(name);
  if (reply.resp3) reply.array(parts);
}
