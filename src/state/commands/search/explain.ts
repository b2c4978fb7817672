/**
 * FT.EXPLAIN index query [option …] and FT.EXPLAINCLI, with the options of FT.SEARCH
 *
 * Reply: the parsed query as an indented tree, in one string or in one string per line.
 * https://redis.io/docs/latest/commands/ft.explain/
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import { explainQuery } from "../../search/query/explain.ts";
import { defineListCommand, replyText } from "./define.ts";
import { SearchOptions } from "./search-syntax.ts";

function defineExplain(
  name: string,
  summary: string,
  write: (reply: Reply, lines: string[]) => void,
) {
  return defineListCommand({
    name,
    arity: -3,
    summary,
    complexity: "O(1)",
    arguments: "index query option?*",
    parse: (reader) => new SearchOptions(reader).request,
    indexOf: ({ index }) => index,
    list(call, request) {
      const schema = request.handleIn(call).schema();
      const { budget } = call.context.keyspace;
      const explain = (): string[] => explainQuery(request.compile(call, schema), schema, budget);
      return [...call.withinTimeout(request.timeoutMs, explain), ""];
    },
    combine: ([lines]) => lines,
    write,
  });
}

export const ftExplain = defineExplain(
  "ft.explain",
  "Shows how a query is parsed",
  (reply, lines) => replyText(reply, lines.join("\n")),
);

export const ftExplaincli = defineExplain(
  "ft.explaincli",
  "Shows how a query is parsed, with one string per line",
  (reply, lines) => {
    reply.array(lines.length);
    for (const line of lines) reply.simple(line);
  },
);
