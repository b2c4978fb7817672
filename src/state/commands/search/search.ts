/**
 * FT.SEARCH index query [NOCONTENT] [WITHSCORES] [RETURN count name …] [SORTBY name [ASC | DESC]]
 *   [LIMIT offset count] [PARAMS count name value …] [DIALECT dialect] …
 *
 * Reply: the number of matches, and one page of them. A query sees every write that was
 * acknowledged before it, and fails instead of returning a partial result.
 * https://redis.io/docs/latest/commands/ft.search/
 * @module
 */
import { QueryResults } from "../../search/query/results.ts";
import { defineSearchCommand, type SearchCall } from "./define.ts";
import { HitLoader, replyWithHits } from "./hits.ts";
import { mergeRankings, writeRanking } from "./ranking.ts";
import { SearchOptions } from "./search-syntax.ts";

/** Opens the index, and returns a function that runs the query on it. */
function prepare(call: SearchCall, { request, order, count, flags }: SearchOptions) {
  const view = call.open(request.handleIn(call));
  const isScored = count > 0 && (order === null || flags.has("WITHSCORES"));
  return () => {
    const query = request.compile(call, view.schema);
    return { query, results: new QueryResults(view, query, isScored ? request.scorer : null) };
  };
}

export const ftSearch = defineSearchCommand({
  name: "ft.search",
  arity: -3,
  summary: "Finds documents by their text, tags, numbers, locations or vectors",
  complexity: "O(documents)",
  arguments: "index query option?*",
  parse: (reader) => new SearchOptions(reader),
  run(call, options, reply) {
    const { request, order, offset, count } = options;
    const search = prepare(call, options);
    const { results, page } = call.withinTimeout(request.timeoutMs, () => {
      const { results: found } = search();
      return { results: found, page: found.first(count && offset + count, order).slice(offset) };
    });
    // Loading the documents of the page has a time limit of its own.
    call.withinTimeout(request.timeoutMs, () => {
      const hits = new HitLoader(results, options, request.dialectIn(call) >= 3);
      hits.prefetch(page);
      replyWithHits(
        reply,
        options,
        { total: results.docs.length, page },
        (doc) => hits.load(doc),
        call.warnings,
      );
    });
  },
  part: (call, options, out) => writeRanking(call, options, prepare(call, options), out),
  merge: mergeRankings,
});
