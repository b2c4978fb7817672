/**
 * SUNIONSTORE destination key [key ...]
 *
 * Reply: the number of members of all sets. They replace the destination.
 * https://redis.io/docs/latest/commands/sunionstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { union } from "./operations.ts";
import {
  parseStoring,
  preloadStoring,
  type Storing,
  type StoringCommand,
  sourceKeys,
  storeResult,
} from "./storing.ts";

const storing: StoringCommand = { operation: union, event: "sunionstore" };

export const sunionstore = defineCommand<Storing>({
  name: "sunionstore",
  code: 0x0706,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [{ flags: "OW update", keys: { first: 1, last: 1, step: 1 } }, sourceKeys],
  cost: { changes: "copies" },
  group: "set",
  since: "1.0.0",
  summary: "Writes the result of SUNION to a key",
  complexity: "O(log N) per member of all sets",
  arguments: "destination@0 key@1*",
  parse: parseStoring,
  preload: { keys: preloadStoring },
  run: (context, call, reply) => storeResult(context, call, storing, reply),
});
