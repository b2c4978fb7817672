/**
 * FT.SEARCH over several groups. Each group sends its best `offset + count` results in order, and
 * the asking node merges them. Ties go to the group with the lower number, so pages do not overlap.
 *
 * For a deep page, the groups first send only their ranks. The asking node then repeats the query,
 * and tells each group which of its results to load. Each reply is built from one round alone, so
 * the documents still match their ranks.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { price } from "../../keyspace/budget.ts";
import { type Cell, compareCells } from "../../search/expressions/cells.ts";
import type { PartWriter } from "../../search/query/parts.ts";
import type { QueryResults } from "../../search/query/results.ts";
import type { Query } from "../../search/query/syntax-tree.ts";
import { type Comparator, TopK } from "../../search/structures/top-k.ts";
import type { SearchCall } from "./define.ts";
import { type Hit, HitLoader, replyWithHits } from "./hits.ts";
import type { SearchOptions } from "./search-syntax.ts";

/** The first value of a part. Each result then has a `Rank`, and a `Hit` or null. */
type Header = readonly [group: number, total: number, k: number | null];
/** The key is that of SORTBY, or else the score. The distance is 0 without KNN. */
type Rank = readonly [key: Cell, distance: number];
/** The positions of the results that a group must load. */
type Window = readonly [group: number, start: number, end: number];

interface Ranked {
  readonly rank: Rank;
  readonly group: number;
  /** The position among the group's results. */
  readonly position: number;
  /** The encoded hit, followed by the rest of its part. Null if the group has not loaded it. */
  readonly hit: Buffer | null;
}

/** A group loads its results in the first round unless it has this many more than a page. */
const surplusMax = 500;
/** A window has this many extra results on both sides, since writes may shift the ranks. */
const firstMargin = 16;
const marginGrowth = 16;

function windowOf(call: SearchCall, resultCount: number, pageSize: number): readonly number[] {
  const { own } = call.search.groups;
  const detail = call.scope?.request.detail ?? null;
  if (detail === null) return [0, resultCount > pageSize + surplusMax ? 0 : resultCount];
  const windows = call.readerOf(detail).read<Window[]>();
  return windows.find(([group]) => group === own)?.slice(1) ?? [0, 0];
}

/** Writes this group's part. @param search - Runs the query. */
export function writeRanking(
  call: SearchCall,
  options: SearchOptions,
  search: () => { query: Query; results: QueryResults },
  out: PartWriter,
): void {
  const { request, order, offset, count } = options;
  const { knn, results, docs } = call.withinTimeout(request.timeoutMs, () => {
    const { query, results: found } = search();
    // Any of this group's neighbours may be displaced by a nearer one from another group.
    const needed = query.knn === null ? offset + count : Infinity;
    return { knn: query.knn, results: found, docs: found.first(count && needed, order) };
  });
  call.withinTimeout(request.timeoutMs, () => {
    const hits = new HitLoader(results, options, request.dialectIn(call) >= 3);
    const [start, end] = windowOf(call, docs.length, count);
    hits.prefetch(docs.slice(start, end));
    out.write([call.search.groups.own, results.docs.length, knn?.k ?? null] satisfies Header);
    for (const [position, doc] of docs.entries()) {
      const key = order === null ? results.scoreOf(doc) : results.sortKeyOf(order.name, doc);
      const distance = knn === null ? 0 : results.distanceOf(knn.distanceName as string, doc);
      out.write([key, distance as number] satisfies Rank);
      out.write(position >= start && position < end ? hits.load(doc) : null);
    }
  });
}

function pageOf(call: SearchCall, options: SearchOptions, parts: readonly Buffer[]) {
  const { order, offset, count } = options;
  const { budget } = call.context.keyspace;
  const byDistance: Comparator<Ranked> = (one, other) => one.rank[1] - other.rank[1] || 0;
  const compare: Comparator<Ranked> = (one, other) =>
    compareCells(one.rank[0], other.rank[0], order?.isDescending ?? true, budget) ||
    (order === null ? byDistance(one, other) : 0) ||
    one.group - other.group ||
    one.position - other.position;
  const readers = parts.map((part) => call.readerOf(part));
  const headers = readers.map((reader) => reader.read<Header>());
  const k = headers[0][2];
  const best = new TopK(offset + count, compare, budget);
  const nearest = k === null ? null : new TopK(k, byDistance, budget);
  for (const [n, reader] of readers.entries())
    for (let position = 0; reader.hasMore; position++) {
      budget.pay(price.visit);
      const rank = reader.read<Rank>();
      const { at } = reader;
      reader.skip();
      const hit = reader.at === at + 1 ? null : parts[n].subarray(at);
      (nearest ?? best).add({ rank, group: headers[n][0], position, hit });
    }
  for (const neighbour of nearest?.sorted() ?? []) best.add(neighbour);
  const total = headers.reduce((sum, [, matches]) => sum + matches, 0);
  const groups = headers.map(([group]) => group);
  return { total: Math.min(total, k ?? total), page: best.sorted().slice(offset), groups };
}

/** Writes the reply from the parts of all groups, or asks them for another round. */
export function mergeRankings(call: SearchCall, options: SearchOptions, reply: Reply): void {
  const { index, timeoutMs } = options.request;
  call.firstRound(index);
  const rounds = call.search.groups.rounds();
  const { parts } = rounds[rounds.length - 1];
  const { total, page, groups } = call.withinTimeout(timeoutMs, () => pageOf(call, options, parts));
  if (page.some(({ hit }) => hit === null)) {
    const margin = firstMargin * marginGrowth ** (rounds.length - 1);
    const windows = groups.map((group): Window => {
      const first = page.find((each) => each.group === group)?.position ?? 0;
      const last = page.findLast((each) => each.group === group)?.position ?? 0;
      return [group, Math.max(0, first - margin), last + 1 + margin];
    });
    call.askGroups({ index, detail: call.encode(windows) });
  }
  const load = ({ hit }: Ranked): Hit => call.readerOf(hit as Buffer).read<Hit>();
  call.withinTimeout(timeoutMs, () => replyWithHits(reply, options, { total, page }, load));
}
