/**
 * LREM key count element
 *
 * Removes the first `count` elements that equal `element`. A negative count removes the last ones,
 * and 0 removes all. Reply: the number of removed elements.
 * https://redis.io/docs/latest/commands/lrem/
 * @module
 */
import { defineCommand } from "../command.ts";
import { matchesOf, signedCountAt } from "./matches.ts";
import { reportRemoval } from "./removal.ts";

interface Parsed {
  readonly key: Buffer;
  readonly count: number;
  readonly element: Buffer;
}

export const lrem = defineCommand<Parsed>({
  name: "lrem",
  code: 0x0609,
  arity: 4,
  flags: ["write"],
  keys: { first: 1, last: 1, step: 1 },
  keySpecs: [{ flags: "RW delete" }],
  frees: true,
  cost: { ranges: true },
  group: "list",
  since: "1.0.0",
  summary: "Deletes the elements of a list that equal a value",
  complexity: "O(N)",
  arguments: "key@0 count:integer element",
  parse: (args) => ({ key: args.bytes(0), count: signedCountAt(args, 1), element: args.bytes(2) }),
  run({ db }, { key, count, element }, reply) {
    const list = db.list(key);
    const backwards = count < 0;
    const found = matchesOf(db.budget, list, element, {
      backwards,
      countMax: Math.abs(count) || Infinity,
    });
    if (!backwards) found.reverse();
    let runs = 0;
    for (let n = 0; n < found.length; n++) if (found[n - 1] !== found[n] + 1) runs++;
    list.requireChangeBudget(runs);
    list.requireRemovalBudget(found.length);
    // Remove from the end, so that the other positions stay valid. Remove neighbours together.
    for (let n = 0; n < found.length;) {
      let run = 1;
      while (found[n + run] === found[n] - run) run++;
      n += run;
      list.delete(found[n - 1], run);
    }
    if (found.length > 0) reportRemoval(db, key, list, "lrem");
    reply.integer(found.length);
  },
});
