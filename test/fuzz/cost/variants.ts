/**
 * Finds the variants of a command that behave differently. A grammar has thousands of them, and
 * most take the same path. The units that a small call costs serve as a proxy for its path, as
 * coverage does in other fuzzers: only a variant with a new result is kept, and changed further.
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

interface Result {
  readonly text: string;
  readonly isValid: boolean;
  readonly hasChanged: boolean;
}

function resultOf(spec: CommandSpec, { line, state }: Call): Result {
  const bench = benchWith(state.name, () => state.build(smallShape));
  const { changes } = bench;
  const { units, error } = bench.run(line, budget);
  const paid = new Budget();
  payForArguments(paid, spec, Args.of(...line.slice(1)));
  const level = Math.round(Math.log(Math.max(1, units - paid.used)) / resolution);
  const hasChanged = bench.changes > changes;
  const text = [state.name, error || level, hasChanged, bench.waiting].join();
  return { text, isValid: error === "", hasChanged };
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
    const result = resultOf(spec, call);
    // A first value can create the work of the later ones, which two repeats hardly show.
    const isMixed = [...variant].some(([place, choice]) => choice > 0 && place.endsWith(" later"));
    const text = `${result.text} ${isMixed && result.hasChanged}`;
    if (results.has(text)) continue;
    results.add(text);
    if (result.isValid) found.push(variant);
    for (const [place, choices] of call.places)
      for (let choice = 0; choice < choices; choice++)
        queue.push(new Map(variant).set(place, choice));
  }
  return found;
}
