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
import { type Page, Pipeline } from "../../search/aggregation/pipeline.ts";
import { isList, toText, type Value } from "../../search/expressions/values.ts";
import { QueryResults } from "../../search/query/results.ts";
import { defineContainer } from "../container.ts";
import { AggregateOptions, parseCursorOptions } from "./aggregate-syntax.ts";
import type { ArgumentReader } from "./arguments.ts";
import { defineSearchCommand, replyText } from "./define.ts";
import { replyWithResults, replyWithRow } from "./query-request.ts";

function writeValue(reply: Reply, value: Value): void {
  if (value === null) reply.nil();
  else if (!isList(value)) replyText(reply, toText(value));
  else {
    reply.array(value.length);
    for (const element of value) writeValue(reply, element);
  }
}

function writePage(reply: Reply, { total, rows }: Page): void {
  const writeProperties = (properties: Page["rows"][number]): void => {
    reply.map(properties.length);
    for (const [name, value] of properties) {
      replyText(reply, name);
      writeValue(reply, value);
    }
  };
  replyWithResults(reply, { total, rows: rows.length, resp2Length: rows.length }, () => {
    for (const row of rows) replyWithRow(reply, [["extra_attributes", () => writeProperties(row)]]);
  });
}

export const ftAggregate = defineSearchCommand({
  name: "ft.aggregate",
  arity: -3,
  summary: "Groups, sorts and transforms the results of a query",
  complexity: "O(documents)",
  arguments: "index query option?*",
  parse: (reader) => new AggregateOptions(reader),
  run(call, { request, steps, addsScores, cursor }, reply) {
    const { keyspace, db } = call.context;
    const { parameters, timeoutMs } = request;
    const handle = request.handleIn(call);
    const view = handle.open();
    const random = (bound: number): number => keyspace.random(bound);
    const allMatches = request.dialectIn(call) === 3;
    const pipeline = call.withinTimeout(timeoutMs, () => {
      const query = request.compile(call, view.schema);
      const results = new QueryResults(view, query, addsScores ? request.scorer : null);
      return new Pipeline(results, { steps, parameters, addsScores, allMatches, random });
    });
    const page = call.withinTimeout(timeoutMs, () => pipeline.read(cursor?.count ?? Infinity));
    if (cursor === null) return writePage(reply, page);
    reply.array(2);
    writePage(reply, page);
    if (page.isLast) return reply.integer(0);
    // The cursor is opened last, because a read that fails or waits for the disk leaves no trace.
    const { bytes } = pipeline;
    call.search.requireCursorMemory(bytes);
    page.commit();
    const state = { pipeline, owner: call.userName, timeoutMs, bytes };
    const expiresAt = db.nowMs + cursor.idleMs;
    reply.integer(
      handle.cursors.add({ ...cursor, ...state, expiresAt }, () => 1 + random(2 ** 31)),
    );
  },
});

function parseCursor(reader: ArgumentReader) {
  return { index: reader.name("the index"), id: reader.integer("the cursor id") };
}

const read = defineSearchCommand({
  name: "ft.cursor|read",
  arity: -4,
  summary: "Returns the next rows of an aggregation",
  complexity: "O(count)",
  arguments: "index cursor-id:integer count:integer=COUNT?",
  parse(reader) {
    const parsed = { ...parseCursor(reader), options: parseCursorOptions(reader) };
    if (reader.hasMore) throw reader.unexpected();
    return parsed;
  },
  run(call, { index, id, options }, reply) {
    const { nowMs } = call.context.db;
    const handle = call.handleOf(index);
    // This may close the cursor, so it comes first.
    handle.open();
    const cursor = handle.cursors.find(id, call.userName, nowMs);
    if (cursor === undefined) throw new CommandError(`Cursor not found, id: ${id}`);
    const { count, idleMs } = { ...cursor, ...options };
    const page = call.withinTimeout(cursor.timeoutMs, () => cursor.pipeline.read(count));
    reply.array(2);
    writePage(reply, page);
    reply.integer(page.isLast ? 0 : id);
    page.commit();
    cursor.expiresAt = nowMs + idleMs;
    if (page.isLast) handle.cursors.close(id);
  },
});

const del = defineSearchCommand({
  name: "ft.cursor|del",
  arity: 4,
  summary: "Closes the cursor of an aggregation",
  complexity: "O(1)",
  arguments: "index cursor-id:integer",
  parse: parseCursor,
  run(call, { index, id }, reply) {
    const { cursors } = call.handleOf(index);
    if (cursors.find(id, call.userName, call.context.db.nowMs) === undefined)
      throw new CommandError("Cursor does not exist");
    cursors.close(id);
    reply.ok();
  },
});

export const ftCursor = defineContainer(
  { name: "ft.cursor", group: "search", summary: "Reads and closes the cursors of FT.AGGREGATE" },
  [read, del],
);
