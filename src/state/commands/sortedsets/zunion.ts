/**
 * ZUNION numkeys key [key ...] [WEIGHTS weight [weight ...]]
 *   [AGGREGATE SUM | MIN | MAX] [WITHSCORES]
 *
 * Reply: the members of all inputs. The scores of a member are multiplied by the weights and
 * aggregated. Complexity: O(N log N) for N members in all inputs.
 * https://redis.io/docs/latest/commands/zunion/
 * @module
 */
import { defineCommand } from "../command.ts";
import { unionOf, writeRows } from "./combining.ts";
import { type InputCall, parseInputs, readInputs } from "./inputs.ts";

export const zunion = defineCommand<InputCall>({
  name: "zunion",
  code: 0,
  arity: -3,
  flags: ["readonly", "movablekeys"],
  keys: { first: 0, last: 0, step: 0 },
  keySpecs: [{ flags: "RO access", keys: { countAt: 1 } }],
  group: "sorted-set",
  since: "6.2.0",
  summary: "Add multiple sorted sets",
  complexity:
    "O(N)+O(M*log(M)) with N being the sum of the sizes of the input sorted sets, and M " +
    "being the number of elements in the resulting sorted set.",
  parse: (args) => parseInputs(args, 0, "zunion"),
  run(context, call, reply) {
    const inputs = readInputs(context, call, { weights: true, withScores: true });
    writeRows(unionOf(inputs), inputs.withScores, reply);
  },
});
