/**
 * SUBSTR key start end
 *
 * Reply: the bytes from start to end, both included; empty if there are none.
 * https://redis.io/docs/latest/commands/substr/
 * @module
 */
import { defineCommand } from "../command.ts";
import { parseRange, type Range, runRange } from "./range.ts";

export const substr = defineCommand<Range>({
  name: "substr",
  code: 0,
  arity: 4,
  flags: ["readonly"],
  keys: { first: 1, last: 1, step: 1 },
  group: "string",
  since: "1.0.0",
  summary: "Works like GETRANGE",
  complexity: "O(bytes of the reply)",
  arguments: "key@0 start:integer end:integer",
  deprecated: { since: "2.0.0", use: "GETRANGE" },
  parse: parseRange,
  run: runRange,
});
