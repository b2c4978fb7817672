/**
 * FT.HYBRID index SEARCH query [SCORER scorer] VSIM field vector [KNN … | RANGE …] [FILTER query]
 *   [COMBINE RRF … | LINEAR …] [step …] [PARAMS count name value …] [TIMEOUT ms]
 *
 * Reply: the rows that the steps of FT.AGGREGATE produce from the fused results of both queries.
 * https://redis.io/docs/latest/commands/ft.hybrid/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { price, sortingUnits } from "../../keyspace/budget.ts";
import { CommandError, levelTooLow } from "../../keyspace/errors.ts";
import type { CursorOptions } from "../../search/aggregation/cursors.ts";
import { type Candidate, candidateBytes, FusedRows } from "../../search/aggregation/fused-rows.ts";
import { Pipeline } from "../../search/aggregation/pipeline.ts";
import { documentLoader } from "../../search/aggregation/row-source.ts";
import type { IndexView } from "../../search/query/index-view.ts";
import { QueryResults } from "../../search/query/results.ts";
import { combine, type QueryNode, someNode } from "../../search/query/syntax-tree.ts";
import type { Schema } from "../../search/schema/schema.ts";
import { quote } from "../../search/text/scanner.ts";
import { openCursor, writeProperties } from "./aggregate.ts";
import { defineSearchCommand, type SearchCall, unitsPerMs } from "./define.ts";
import { HybridOptions, internalName, scoreName } from "./hybrid-syntax.ts";
import { replyWithWarnings } from "./query-request.ts";

/** The heap memory of an attribute of a candidate, without its bytes. */
const attributeBytes = 32;

function fuse(call: SearchCall, options: HybridOptions, schema: Schema, candidates: Candidate[]) {
  const { keyspace } = call.context;
  const { steps, request, vectorField } = options;
  const metric = schema.field(vectorField)?.vector?.metric;
  if (metric === undefined)
    throw new CommandError(`Expected a VECTOR field near ${quote(vectorField)}`);
  const { secret } = call.search.groups;
  const source = new FusedRows(candidates, {
    schema,
    keyspace,
    secret,
    metric,
    fusion: options,
  });
  const random = (bound: number): number => keyspace.random(bound);
  const { parameters } = request;
  return {
    source,
    pipeline: new Pipeline(source, { steps, parameters, addsScores: false, random }),
  };
}

/** Runs both queries. @returns the scores and the distances of their best documents. */
function runQueries(call: SearchCall, options: HybridOptions, view: IndexView) {
  const { request } = options;
  const text = request.compile(call, view.schema);
  const restriction = request.compile(call, view.schema, options.vectorFilter);
  for (const { filter, knn } of [text, restriction])
    if (knn !== null || someNode(filter, ({ kind }) => kind === "vector-range"))
      throw new CommandError("Vector expressions are not allowed in SEARCH and FILTER; use VSIM");
  const vector = request.compile(call, view.schema, options.vectorQuery);
  const filter = combine("and", [restriction.filter, vector.filter]) as QueryNode;
  // This query comes first, because the command is repeated if it has to wait for a scan.
  const near = new QueryResults(view, { ...vector, filter }, null);
  const nearest = near.first(options.vectorWindow, { name: internalName, isDescending: false });
  const found = new QueryResults(view, text, { ...request.scorer, ignoresFilters: true });
  const best = found.first(options.window, null);
  view.budget.hold((best.length + nearest.length) * candidateBytes);
  return {
    scores: new Map(best.map((doc) => [doc, found.scoreOf(doc)])),
    distances: new Map(nearest.map((doc) => [doc, near.distanceOf(internalName, doc)])),
  };
}

/** This group's candidates, least recently changed first. */
function candidatesOf(call: SearchCall, options: HybridOptions): Candidate[] {
  const { request } = options;
  const view = call.open(request.handleIn(call));
  return call.withinTimeout(request.timeoutMs, () => {
    const { budget, documents, schema } = view;
    // Compiling the steps without any input shows which attributes they need.
    const attributes = [...fuse(call, options, schema, []).source.attributes.keys()];
    const { scores, distances } = runQueries(call, options, view);
    const docs = [...new Set([...scores.keys(), ...distances.keys()])];
    budget.pay(sortingUnits(docs.length, 0) + docs.length * (2 + attributes.length) * price.kept);
    budget.hold(docs.length * attributes.length * attributeBytes);
    docs.sort((one, other) => documents.compare(one, other));
    const allMatches = request.dialectIn(call) >= 3;
    const loaders = attributes.map((attribute) => documentLoader(view, attribute, allMatches));
    if (attributes.some((attribute) => attribute !== "key")) view.prefetch(docs);
    return docs.map((doc) => [
      scores.get(doc) ?? null,
      distances.get(doc) ?? null,
      loaders.map((load) => load(doc)),
    ]);
  });
}

/** As in Redis, WITHCURSOR gives each query a cursor of its own, and fuses nothing. */
function openCursors(
  call: SearchCall,
  options: HybridOptions,
  gather: () => Candidate[],
): number[] {
  const { request, memory } = options;
  const handle = request.handleIn(call);
  const pipelines = call.withinTimeout(request.timeoutMs, () => {
    const all = gather();
    const ofText = all.map(([score, , values]): Candidate => [score, null, values]);
    const ofVector = all.map(([, distance, values]): Candidate => [null, distance, values]);
    return [ofText, ofVector].map((each) => fuse(call, options, handle.schema(), each).pipeline);
  });
  const cursor = { ...(options.cursor as CursorOptions), timeoutMs: request.timeoutMs };
  const ids: number[] = [];
  try {
    for (const pipeline of pipelines)
      ids.push(openCursor(call, handle, { ...cursor, pipeline }, memory.bytes));
    return ids;
  } catch (error) {
    for (const id of ids) handle.cursors.close(id);
    throw error;
  }
}

function writeCursors(reply: Reply, [ofText, ofVector]: readonly number[]): void {
  reply.map(3);
  reply.simple("SEARCH");
  reply.integer(ofText);
  reply.simple("VSIM");
  reply.integer(ofVector);
  reply.simple("warnings");
  reply.array(0);
}

function answer(call: SearchCall, options: HybridOptions, gather: () => Candidate[], reply: Reply) {
  if (options.cursor !== null) return writeCursors(reply, openCursors(call, options, gather));
  const { request, showsScore } = options;
  const schema = request.handleIn(call).schema();
  const { total, rows } = call.withinTimeout(request.timeoutMs, () =>
    fuse(call, options, schema, gather()).pipeline.read(Infinity),
  );
  reply.map(4);
  reply.simple("total_results");
  reply.integer(total);
  reply.simple("results");
  reply.array(rows.length);
  for (const row of rows)
    writeProperties(reply, showsScore ? row : row.filter(([name]) => name !== scoreName));
  reply.simple("warnings");
  replyWithWarnings(reply, call.warnings);
  // Like the time limit, this is estimated from the work.
  reply.simple("execution_time");
  reply.double(call.context.keyspace.budget.used / unitsPerMs);
}

export const ftHybrid = defineSearchCommand({
  name: "ft.hybrid",
  arity: -7,
  summary: "Combines the rankings of a text query and a vector query",
  complexity: "O(documents)",
  arguments: "index search= query vsim= field vector option?*",
  parse: (reader) => new HybridOptions(reader),
  run(call, options, reply) {
    const candidates = candidatesOf(call, options);
    answer(call, options, () => candidates, reply);
  },
  part: (call, options, out) => out.write(candidatesOf(call, options)),
  merge(call, options, reply) {
    const { keyspace } = call.context;
    // At a lower level, the leader of another group may not know this command.
    if (!keyspace.has("search-hybrid")) throw levelTooLow("ft.hybrid");
    const { parts } = call.firstRound(options.request.index);
    const decode = (part: Buffer): Candidate[] => {
      keyspace.budget.hold(part.length);
      const candidates = call.readerOf(part).read<Candidate[]>();
      keyspace.budget.hold(candidates.length * candidateBytes);
      return candidates;
    };
    answer(call, options, () => parts.flatMap(decode), reply);
  },
});
