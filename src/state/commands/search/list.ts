/**
 * FT._LIST
 *
 * Reply: the names of the indexes whose keys the user may read.
 * https://redis.io/docs/latest/commands/ft._list/
 * @module
 */
import { defineListCommand } from "./define.ts";

export const ftList = defineListCommand({
  name: "ft._list",
  arity: 1,
  summary: "Lists the search indexes",
  complexity: "O(indexes)",
  parse: () => null,
  indexOf: () => null,
  list(call) {
    const isVisible = (name: string): boolean =>
      call.userName === null || call.mayAccess(call.search.handleOf(name).definition);
    return call.catalog.names.filter(isVisible);
  },
  // The user's rules may differ between groups.
  combine: ([first, ...others]) =>
    first.filter((name) => others.every((names) => names.includes(name))),
  write(reply, names) {
    reply.set(names.length);
    for (const name of names) reply.simple(name);
  },
});
