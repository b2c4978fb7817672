/**
 * ZINTER numkeys key [key ...] [WEIGHTS weight [weight ...]]
 *   [AGGREGATE SUM | MIN | MAX] [WITHSCORES]
 *
 * Reply: the members that all inputs have. The scores of a member are multiplied by the weights and
 * aggregated. Complexity: O(N K log N) for K inputs, the smallest with N members.
 * https://redis.io/docs/latest/commands/zinter/
 * @module
 */
import { defineCommand } from "../command.ts";
import { intersectionOf, writeRows } from "./combining.ts";
import { type InputCall, parseInputs, readInputs } from "./inputs.ts";

export const zinter = defineCommand<InputCall>({
  name: "zinter",
  code: 0,
  arity: -3,
  flags: ["readonly", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RO access", keys: { countAt: 1 } }],
  group: "sorted-set",
  since: "6.2.0",
  summary: "Intersect multiple sorted sets",
  complexity:
    "O(N*K)+O(M*log(M)) worst case with N being the smallest input sorted set, K being the " +
    "number of input sorted sets and M being the number of elements in the resulting sorted " +
    "set.",
  parse: (args) => parseInputs(args, 0, "zinter"),
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: true, withScores: true });
    writeRows(intersectionOf(inputs), inputs.withScores, reply);
  },
});
