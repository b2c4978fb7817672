/**
 * GETRANGE key start end
 *
 * Reply: the bytes from start to end, both included; empty if there are none.
 * https://redis.io/docs/latest/commands/getrange/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, runRange } from "./range.ts";

export const getrange = defineCommand<Range>({
  name: "getrange",
  code: 0,
  arity: 4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "string",
  since: "2.4.0",
  summary: "Reads the bytes of a string between two offsets",
  complexity: "O(bytes of the reply)",
  arguments: "key@0 start:integer end:integer",
  parse: parseRange,
  run: runRange,
});
