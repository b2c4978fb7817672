/**
 * SDIFFSTORE destination key [key ...]
 *
 * Reply: the number of members of the first set that are in no other set. They replace the
 * destination.
 * https://redis.io/docs/latest/commands/sdiffstore/
 * @module
 */
import { defineCommand } from "../command.ts";
import { difference } from "./operations.ts";
import {
  parseStoring,
  preloadStoring,
  type Storing,
  type StoringCommand,
  sourceKeys,
  storeResult,
} from "./storing.ts";

const storing: StoringCommand = { operation: difference, event: "sdiffstore" };

export const sdiffstore = defineCommand<Storing>({
  name: "sdiffstore",
  code: 0x0707,
  arity: -3,
  flags: ["write", "denyoom"],
  keys: { first: 1, last: -1, step: 1 },
  keySpecs: [{ flags: "OW update", keys: { first: 1, last: 1, step: 1 } }, sourceKeys],
  cost: { changes: "copies" },
  group: "set",
  since: "1.0.0",
  summary: "Writes the result of SDIFF to a key",
  complexity: "O(keys * log N) per member of the first set",
  arguments: "destination@0 key@1*",
  parse: parseStoring,
  preload: { keys: preloadStoring },
  run: (context, call, reply) => storeResult(context, call, storing, reply),
});
