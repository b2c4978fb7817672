/**
 * The trials of a command: requests whose cost may be a product of two sizes
 * (docs/development/random-testing.md#fuzzing). Each size alone fits into the budget, and each
 * product is far above it.
 * @module
 */

import type { CommandSpec } from "../../../src/state/commands/command.ts";
import { pathBytesMax } from "../../../src/state/json/limits.ts";
import { waiterUnitsMin } from "../../../src/state/machine/entry-budget.ts";
import { benchWith } from "./bench.ts";
import { type Call, callOf, type Sizes, type Variant } from "./calls.ts";
import { densePaths, dumped, type Line, type Names, shortNames } from "./data.ts";
import type { Trial } from "./trial.ts";
import { variantsOf } from "./variants.ts";

const budget = 8_000_000;
const many = 1000;
const clients = 50;
/** The longest name for which a client can wait has 1 MiB. */
const longBytes = Buffer.alloc(1_000_000, "1");
/** The node treats names above this length differently. */
const mediumBytes = longBytes.subarray(0, 16_000);

/** One point of the sweep. */
interface Point extends Sizes {
  readonly elements: number;
  /** How often a transaction repeats the command. */
  readonly times?: number;
  /** The data has long names and values that the command does not name. */
  readonly hasLongData?: boolean;
}

function longsOf({ roles }: Call): NonNullable<Sizes["long"]>[] {
  const longs = [...roles].map((role) => ({ role, bytes: longBytes }));
  return roles.has("key") ? [...longs, { role: "key", bytes: mediumBytes }] : longs;
}

/** All pairs of: a long name, long data, many elements, many arguments, many commands. */
function pointsOf(call: Call): Point[] {
  const few = { repeats: 2, elements: 3 };
  const points: Point[] = [{ ...few, elements: many, hasLongData: true }];
  // An entry cannot hold a large payload many times.
  if (!call.line.includes(dumped))
    points.push(
      { ...few, times: many, elements: many },
      { ...few, times: many, hasLongData: true },
    );
  for (const long of longsOf(call)) points.push({ ...few, elements: many, long });
  if (call.roles.has("path"))
    for (const path of densePaths(pathBytesMax)) points.push({ ...few, repeats: many, path });
  if (!call.hasRepeats) return points;
  for (const differ of [false, true]) points.push({ repeats: many, elements: many, differ });
  points.push({ ...few, repeats: many, hasLongData: true });
  for (const long of longsOf(call)) points.push({ ...few, repeats: many, long });
  points.push({
    repeats: many,
    elements: many,
    differ: true,
    long: { role: "key", bytes: mediumBytes },
  });
  return points;
}

function dataOf({ state }: Call, { elements: count, long, hasLongData }: Point): Line[] {
  const names: Names = hasLongData ? { ...shortNames, value: longBytes } : shortNames;
  if (long === undefined || !(long.role in names)) return state.build({ count, names });
  const build = (size: number) =>
    state.build({ count: size, names: { ...names, [long.role]: long.bytes } });
  if (long.role !== "key") return build(count);
  // Building the data under a long key would take longer than the trial.
  const lines = state.build({ count, names });
  return lines.length === 0 ? lines : [...lines, ["copy", names.key, long.bytes]];
}

/** The words of a line, with runs of equal words and long words shortened. */
export function describe(line: Line): string {
  const shortened = (word: string | Buffer): string =>
    `${typeof word === "string" ? word.slice(0, 40) : ""}<${word.length} bytes>`;
  const words = line.map((word) => (word.length > 200 ? shortened(word) : String(word)));
  const runs: string[] = [];
  for (let at = 0, end = 0; at < words.length; at = end) {
    while (words[end] === words[at]) end++;
    runs.push(end - at > 2 ? `${words[at]} (${end - at} times)` : words.slice(at, end).join(" "));
  }
  return (runs.length > 24 ? [...runs.slice(0, 20), "…", ...runs.slice(-3)] : runs).join(" ");
}

function nameOf({ line, state }: Call, { elements, times, hasLongData }: Point): string {
  const data = `${state.name} (${elements}${hasLongData ? ", with a long value" : ""})`;
  return `${describe(line)}${times === undefined ? "" : `, ${times} times`}, on ${data}`;
}

function dataName({ state }: Call, { elements, long, hasLongData }: Point): string {
  const role = long !== undefined && long.role in shortNames ? long.role + long.bytes.length : "";
  return [state.name, elements, role, hasLongData].join();
}

function benchAt(call: Call, point: Point) {
  return benchWith(dataName(call, point), () => dataOf(call, point));
}

/** Many clients wait with the command, and the node looks at them again. Null if it never waits. */
function waitingTrial(spec: CommandSpec, variant: Variant): Trial | null {
  const call = callOf(spec, variant, { repeats: 1 });
  const probe = benchAt(call, { repeats: 1, elements: 3 });
  probe.run(call.line, budget);
  if (probe.waiting === 0) return null;
  const point = { repeats: 1, elements: many };
  return {
    name: `${clients} clients wait in ${nameOf(call, point)}`,
    unitsMax: budget + clients * waiterUnitsMin,
    run(units = budget) {
      const bench = benchAt(call, point);
      for (let client = 0; client < clients; client++)
        bench.run(callOf(spec, variant, { ...point, client }).line, budget);
      return bench.run(["wakekeys", shortNames.key], units);
    },
  };
}

/** The trials of a command. Those on the same data follow each other. */
export function* trialsOf(spec: CommandSpec): Generator<Trial> {
  const variants = variantsOf(spec);
  const all = variants.flatMap((variant) => {
    const small = callOf(spec, variant, { repeats: 2 });
    return pointsOf(small).map((point) => ({ variant, point, data: dataName(small, point) }));
  });
  for (const { variant, point } of all.sort((a, b) => a.data.localeCompare(b.data))) {
    const call = callOf(spec, variant, point);
    const run = (units = budget) => benchAt(call, point).run(call.line, units, point.times);
    yield { name: nameOf(call, point), unitsMax: budget, run };
  }
  for (const variant of variants) {
    const waiting = waitingTrial(spec, variant);
    if (waiting !== null) yield waiting;
  }
}
