/**
 * FT._LIST
 *
 * Reply: the names of the indexes whose keys the user may read.
 * https://redis.io/docs/latest/commands/ft._list/
 * @module
 */
import { defineSearchCommand } from "./define.ts";

export const ftList = defineSearchCommand({
  name: "ft._list",
  arity: 1,
  summary: "Lists the search indexes",
  complexity: "O(indexes)",
  parse: () => null,
  run(call, _, reply) {
    const isVisible = (name: string): boolean =>
      call.userName === null || call.mayAccess(call.search.handleOf(name).schema.definition);
    const names = call.catalog.names.filter(isVisible);
    reply.set(names.length);
    for (const name of names) reply.simple(name);
  },
});
