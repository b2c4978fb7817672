/**
 * SINTERSTORE destination key [key ...]
 *
 * Reply: the number of members that are in all sets. They replace the destination.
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
  keySpecs: [{ flags: "OW update", keys: { first: 1, last: 1, step: 1 } }, sourceKeys],
  cost: { changes: "copies" },
  group: "set",
  since: "1.0.0",
  summary: "Writes the result of SINTER to a key",
  complexity: "O(keys * log N) per member of the smallest set",
  arguments: "destination@0 key@1*",
  parse: parseStoring,
  preload: { keys: preloadStoring },
  run: (context, call, reply) => storeResult(context, call, storing, reply),
});
