/**
 * The lines of redis.conf that load or configure a module. JSON, search, Bloom filters and time
 * series are built in, so a line is accepted if it asks for nothing else than what the node does
 * anyway.
 * https://redis.io/docs/latest/develop/data-types/probabilistic/configuration/
 * https://redis.io/docs/latest/develop/data-types/timeseries/configuration/
 * @module
 */
import { defaultOptions } from "../../../state/commands/bloom/adding.ts";
import {
  hasFixedValue,
  type Parameter,
  parametersOf,
  seriesParameters,
} from "../../../state/commands/value-types/parameters.ts";

/** The file names of Redis's and Valkey's modules, with an optional platform and version. */
const builtIn =
  /(^|\/)(lib)?(redis?|valkey[-_]?|re)?(bloom|json|search|timeseries)([.-][^/]*)?\.(so|dylib)$/i;

const parameters = [
  ...parametersOf(
    "all nodes must create the same filter. Give other values to BF.RESERVE or BF.INSERT",
    [
      ["bf-error-rate", "error_rate", defaultOptions.errorRate],
      ["bf-initial-size", "initial_size", defaultOptions.capacity],
      ["bf-expansion-factor", "expansion", defaultOptions.expansion],
    ],
  ),
  ...seriesParameters,
  ...parametersOf("", [["ts-num-threads", "num_threads", null]]),
];

function valueProblem(parameter: Parameter, words: readonly string[]): string | null {
  if (words.length === 1 && hasFixedValue(parameter, words[0])) return null;
  const { value, advice } = parameter;
  if (value === null) return "it needs one value";
  return `only ${value === "" ? '""' : value} is supported, because ${advice}`;
}

function loadProblem([path = "", ...args]: readonly string[]): string | null {
  if (!builtIn.test(path))
    return (
      "modules cannot be loaded, and only JSON, search, Bloom filters and time series are " +
      "built in. Remove the line if your applications do not use this module"
    );
  for (let at = 0; at < args.length; at += 2) {
    const given = args[at].toLowerCase();
    const row = parameters.find(({ name, argument }) => given === name || given === argument);
    if (row === undefined)
      return "the module is built in, but its arguments would have no effect. Remove them";
    const problem = valueProblem(row, args.slice(at + 1, at + 2));
    if (problem !== null) return `${row.argument.toUpperCase()}: ${problem}`;
  }
  return null;
}

/** @returns why the line is refused, null if it is accepted, and undefined for any other line. */
export function moduleLineProblem(
  name: string,
  words: readonly string[],
): string | null | undefined {
  if (name === "loadmodule") return loadProblem(words);
  const row = parameters.find((parameter) => parameter.name === name);
  return row && valueProblem(row, words);
}
