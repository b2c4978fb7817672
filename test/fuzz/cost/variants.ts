/**
 * Finds the variants of a command that behave differently. A grammar has thousands of them, and
 * most take the same path. The units that a small call costs stand for its path, as coverage does
 * in other fuzzers: only a variant with a new result is kept, and changed further.
 * @module
 */
import { Args } from "../../../src/state/commands/args.ts";
import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { payForArguments } from "../../../src/state/commands/dispatch.ts";
import { Budget } from "../../../src/state/keyspace/budget.ts";
import { benchWith } from "./bench.ts";
import { type Call, callOf, type Variant } from "./calls.ts";
import { shortNames } from "./data.ts";

const budget = 1_000_000;
const smallShape = { count: 3, names: shortNames };
/** Calls count as the same if the logarithms of their units differ by less. */
const resolution = 0.4;

function resultOf(spec: CommandSpec, { line, state }: Call): { text: string; isValid: boolean } {
  const bench = benchWith(state.name, () => state.build(smallShape));
  const { changes } = bench;
  const { units, error } = bench.run(line, budget);
  const paid = new Budget();
  payForArguments(paid, spec, Args.of(...line.slice(1)));
  const level = Math.round(Math.log(Math.max(1, units - paid.used)) / resolution);
  const text = [state.name, error || level, bench.changes > changes, bench.waiting].join();
  return { text, isValid: error === "" };
}

/** The variants with different results, without those that are refused. */
export function variantsOf(spec: CommandSpec): Variant[] {
  const tried = new Set<string>();
  const results = new Set<string>();
  const found: Variant[] = [];
  const queue: Variant[] = [new Map()];
  for (const variant of queue) {
    const name = JSON.stringify([...variant].filter(([, choice]) => choice > 0).sort());
    if (tried.has(name)) continue;
    tried.add(name);
    const call = callOf(spec, variant, { repeats: 2 });
    const { text, isValid } = resultOf(spec, call);
    if (results.has(text)) continue;
    results.add(text);
    if (isValid) found.push(variant);
    for (const [place, choices] of call.places)
      for (let choice = 0; choice < choices; choice++)
        queue.push(new Map(variant).set(place, choice));
  }
  return found;
}
