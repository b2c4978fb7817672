/**
 * SINTERSTORE destination key [key ...]
 *
 * Reply: the number of members that are in all sets. They replace the destination.
 * Complexity: O(members of the smallest set * keys).
 * https://redis.io/docs/latest/commands/sinterstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { intersection } from "./operations.ts";
import {
  parseStoring,
  preloadStoring,
  type Storing,
  type StoringCommand,
  sourceKeys,
  storeResult,
} from "./storing.ts";

const storing: StoringCommand = { operation: intersection, event: "sinterstore" };

export const sinterstore = defineCommand<Storing>({
  name: "sinterstore",
  code: 0x0705,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [{ flags: "RW update", keys: { first: 1, last: 1, step: 1 } }, sourceKeys],
  changes: "copies",
  group: "set",
  since: "1.0.0",
  summary: "Intersect multiple sets and store the resulting set in a key",
  complexity:
    "O(N*M) worst case where N is the cardinality of the smallest set and M is the number of sets.",
  parse: parseStoring,
  preload: (context, call, needs) => preloadStoring(context, call, storing, needs),
  run: (context, call, reply) => storeResult(context, call, storing, reply),
});
