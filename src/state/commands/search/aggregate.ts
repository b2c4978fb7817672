/**
 * FT.AGGREGATE index query [LOAD …] [GROUPBY … [REDUCE …]] [SORTBY …] [APPLY … AS name]
 *   [FILTER …] [LIMIT offset count] [WITHCURSOR [COUNT count] [MAXIDLE ms]] …
 * FT.CURSOR READ index id [COUNT count] and FT.CURSOR DEL index id
 *
 * Reply: the rows that the steps produce from the query's results. With a cursor, the reply is one
 * page of rows and the cursor's id, which is 0 after the last page.
 * https://redis.io/docs/latest/commands/ft.aggregate/
 * @module
 */

import type { Reply } from "../../../resp/reply.ts";
import { CommandError } from "../../keyspace/errors.ts";
import type { CursorOptions } from "../../search/aggregation/cursors.ts";
import { GatheredRows } from "../../search/aggregation/gathered-rows.ts";
import {
  type DocumentsRequest,
  writeDocuments,
  writeShare,
} from "../../search/aggregation/group-share.ts";
import { type Page, Pipeline } from "../../search/aggregation/pipeline.ts";
import { LocalRows } from "../../search/aggregation/row-source.ts";
import type { IndexHandle } from "../../search/api.ts";
import { isList, toText, type Value } from "../../search/expressions/values.ts";
import type { PartWriter } from "../../search/query/parts.ts";
import { QueryResults } from "../../search/query/results.ts";
import { defineContainer } from "../container.ts";
import { AggregateOptions, parseCursorOptions } from "./aggregate-syntax.ts";
import type { ArgumentReader } from "./arguments.ts";
import { defineSearchCommand, replyText, type SearchCall } from "./define.ts";
import { replyWithResults, replyWithRow } from "./query-request.ts";

/** The id of a cursor is a multiple of this for its group, plus a random number. */
const idsPerGroup = 2 ** 32;
/** The heap memory of a cursor without steps and rows. */
const cursorBytes = 4096;

function writeValue(reply: Reply, value: Value): void {
  if (value === null) reply.nil();
  else if (!isList(value)) replyText(reply, toText(value));
  else {
    reply.array(value.length);
    for (const element of value) writeValue(reply, element);
  }
}

export function writeProperties(reply: Reply, properties: Page["rows"][number]): void {
  reply.map(properties.length);
  for (const [name, value] of properties) {
    replyText(reply, name);
    writeValue(reply, value);
  }
}

function writePage(
  reply: Reply,
  { total, rows }: Pick<Page, "total" | "rows">,
  warnings: readonly string[] = [],
): void {
  const size = { total, rows: rows.length, resp2Length: rows.length };
  replyWithResults(reply, size, warnings, () => {
    for (const row of rows)
      replyWithRow(reply, [["extra_attributes", () => writeProperties(reply, row)]]);
  });
}

function pipelineOptions(
  call: SearchCall,
  { request, steps, addsScores, cursor }: AggregateOptions,
) {
  // A cursor keeps this function, so it must not refer to the call and its connection's buffers.
  const { keyspace } = call.context;
  const random = (bound: number): number => keyspace.random(bound);
  const allMatches = request.dialectIn(call) >= 3;
  return {
    steps,
    parameters: request.parameters,
    addsScores,
    allMatches,
    random,
    isPaged: cursor !== null,
  };
}

/** Computes the next page of a cursor. The groups may first have to send its documents. */
function nextPage(call: SearchCall, index: string, pipeline: Pipeline, count: number): Page {
  const { source } = pipeline;
  if (!(source instanceof GatheredRows)) return pipeline.read(count);
  const done = call.search.groups.rounds().flatMap(({ request: { detail }, parts }) => {
    return detail ? [{ keys: call.readerOf(detail).read<DocumentsRequest>()[0], parts }] : [];
  });
  const ask = (request: DocumentsRequest): never =>
    call.askGroups({ index, detail: call.encode(request) });
  return source.whileFetching({ done, count, ask }, () => pipeline.read(count));
}

/** Answers the fetch of `nextPage`. @returns false if the request is not one. */
function writeFetched(call: SearchCall, index: string, out: PartWriter): boolean {
  const detail = call.scope?.request.detail ?? null;
  if (detail === null) return false;
  const view = call.open(call.handleOf(index));
  const request = call.readerOf(detail).read<DocumentsRequest>();
  call.withinTimeout(0, () => writeDocuments(view, request, out));
  return true;
}

function answer(
  call: SearchCall,
  { request: { index, timeoutMs }, cursor, memory }: AggregateOptions,
  { handle, pipeline }: { handle: IndexHandle; pipeline: Pipeline },
  reply: Reply,
): void {
  const page = call.withinTimeout(timeoutMs, () =>
    cursor === null ? pipeline.read(Infinity) : nextPage(call, index, pipeline, cursor.count),
  );
  if (cursor !== null) reply.array(2);
  writePage(reply, page, call.warnings);
  if (cursor === null) return;
  if (page.isLast) {
    reply.integer(0);
    return;
  }
  // The cursor is opened last, because a read that fails or waits for the disk leaves no trace.
  page.commit();
  reply.integer(openCursor(call, handle, { ...cursor, pipeline, timeoutMs }, memory.bytes));
}

/** @returns the id of the new cursor. @throws CommandError if there is no room for it. */
export function openCursor(
  call: SearchCall,
  { cursors }: IndexHandle,
  cursor: CursorOptions & { readonly pipeline: Pipeline; readonly timeoutMs: number | null },
  compiledBytes: number,
): number {
  const { keyspace, db } = call.context;
  const bytes = cursorBytes + cursor.pipeline.bytes + compiledBytes + call.argumentBytes;
  call.search.requireCursorMemory(bytes);
  const expiresAt = db.nowMs + cursor.idleMs;
  const newId = (): number => call.search.groups.own * idsPerGroup + 1 + keyspace.random(2 ** 31);
  return cursors.add({ ...cursor, owner: call.userName, bytes, expiresAt }, newId);
}

export const ftAggregate = defineSearchCommand({
  name: "ft.aggregate",
  arity: -3,
  summary: "Groups, sorts and transforms the results of a query",
  complexity: "O(documents)",
  arguments: "index query option?*",
  parse: (reader) => new AggregateOptions(reader),
  run(call, parsed, reply) {
    const { request, addsScores } = parsed;
    const options = pipelineOptions(call, parsed);
    const handle = request.handleIn(call);
    const view = call.open(handle);
    const pipeline = call.withinTimeout(request.timeoutMs, () => {
      const query = request.compile(call, view.schema);
      const results = new QueryResults(view, query, addsScores ? request.scorer : null);
      return new Pipeline(new LocalRows(results, options.allMatches), options);
    });
    answer(call, parsed, { handle, pipeline }, reply);
  },
  part(call, parsed, out) {
    const { request, addsScores } = parsed;
    if (writeFetched(call, request.index, out)) return;
    const view = call.open(request.handleIn(call));
    call.withinTimeout(request.timeoutMs, () => {
      const query = request.compile(call, view.schema);
      const results = new QueryResults(view, query, addsScores ? request.scorer : null);
      writeShare(results, { ...pipelineOptions(call, parsed), knn: query.knn }, out);
    });
  },
  merge(call, parsed, reply) {
    const { request } = parsed;
    const { parts } = call.firstRound(request.index);
    const options = pipelineOptions(call, parsed);
    const handle = request.handleIn(call);
    const { secret } = call.search.groups;
    const { keyspace } = call.context;
    const source = { schema: handle.schema(), secret, allMatches: options.allMatches, keyspace };
    const build = (): Pipeline => new Pipeline(new GatheredRows(parts, source), options);
    answer(call, parsed, { handle, pipeline: call.withinTimeout(request.timeoutMs, build) }, reply);
  },
});

interface CursorName {
  readonly index: string;
  readonly id: number;
}

function parseCursor(reader: ArgumentReader): CursorName {
  return { index: reader.name("the index"), id: reader.integer("the cursor id") };
}

/**
 * Passes the command on to the leader of the cursor's group, because a cluster client may send it
 * to any node. @returns that leader's part, or null if the cursor belongs to this group.
 */
function forwarded(call: SearchCall, { index, id }: CursorName): Buffer | null {
  const { groups } = call.search;
  const group = Math.floor(id / idsPerGroup);
  if (group === groups.own || !groups.has(group)) return null;
  return (groups.rounds()[0] ?? call.askGroups({ index, detail: null, group })).parts[0];
}

/** A page of a cursor, and the cursor's id, which is 0 after the last page. */
type CursorPage = readonly [total: number, rows: Page["rows"], id: number];

function writeCursorPage(reply: Reply, [total, rows, id]: CursorPage): void {
  reply.array(2);
  writePage(reply, { total, rows });
  reply.integer(id);
}

function parseRead(reader: ArgumentReader) {
  const parsed = { ...parseCursor(reader), options: parseCursorOptions(reader) };
  if (reader.hasMore) throw reader.unexpected();
  return parsed;
}

/** @param send - The cursor advances only if it succeeds. */
function readCursor(
  call: SearchCall,
  { index, id, options }: ReturnType<typeof parseRead>,
  send: (page: CursorPage) => void,
): void {
  const { nowMs } = call.context.db;
  const handle = call.handleOf(index);
  // This may close the cursor, so it comes first. With several groups, each opens its own index.
  if (!call.search.groups.areSeveral) handle.open();
  const cursor = handle.cursors.find(id, call.userName, nowMs);
  // A cursor from the time of a single group would skip the documents that have migrated since.
  const isOutdated = call.search.groups.areSeveral && cursor?.pipeline.source instanceof LocalRows;
  if (cursor === undefined || isOutdated) throw new CommandError(`Cursor not found, id: ${id}`);
  const { count, idleMs } = { ...cursor, ...options };
  const next = (): Page => nextPage(call, index, cursor.pipeline, count);
  const page = call.withinTimeout(cursor.timeoutMs, next);
  send([page.total, page.rows, page.isLast ? 0 : id]);
  page.commit();
  cursor.expiresAt = nowMs + idleMs;
  if (page.isLast) handle.cursors.close(id);
}

const read = defineSearchCommand({
  name: "ft.cursor|read",
  arity: -4,
  summary: "Returns the next rows of an aggregation",
  complexity: "O(count)",
  arguments: "index cursor-id:integer count:integer=COUNT?",
  parse: parseRead,
  run(call, parsed, reply) {
    const part = forwarded(call, parsed);
    if (part === null) readCursor(call, parsed, (page) => writeCursorPage(reply, page));
    else writeCursorPage(reply, call.readerOf(part).read<CursorPage>());
  },
  part(call, parsed, out) {
    if (!writeFetched(call, parsed.index, out)) readCursor(call, parsed, (page) => out.write(page));
  },
});

function deleteCursor(call: SearchCall, { index, id }: CursorName): void {
  const { cursors } = call.handleOf(index);
  if (cursors.find(id, call.userName, call.context.db.nowMs) === undefined)
    throw new CommandError("Cursor does not exist");
  cursors.close(id);
}

const del = defineSearchCommand({
  name: "ft.cursor|del",
  arity: 4,
  summary: "Closes the cursor of an aggregation",
  complexity: "O(1)",
  arguments: "index cursor-id:integer",
  parse: parseCursor,
  run(call, parsed, reply) {
    if (forwarded(call, parsed) === null) deleteCursor(call, parsed);
    reply.ok();
  },
  part: deleteCursor,
});

export const ftCursor = defineContainer(
  {
    name: "ft.cursor",
    group: "search",
    readKind: "search",
    summary: "Reads and closes the cursors of FT.AGGREGATE",
  },
  [read, del],
);
