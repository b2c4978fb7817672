/**
 * The lines of redis.conf that load or configure a module. JSON, search and Bloom filters are built
 * in, so a line is accepted if it asks for nothing else than what the node does anyway.
 * https://redis.io/docs/latest/develop/data-types/probabilistic/configuration/
 * @module
 */
import { defaultOptions } from "../../../state/commands/bloom/adding.ts";

/** The file names of Redis's and Valkey's modules, with an optional platform and version. */
const builtIn =
  /(^|\/)(lib)?(redis|valkey[-_]?|re)?(bloom|json|search|redisearch)([.-][^/]*)?\.(so|dylib)$/i;

/** Each parameter of Bloom filters, with its name as an argument of `loadmodule`, and its value. */
const bloomParameters = [
  ["bf-error-rate", "error_rate", defaultOptions.errorRate],
  ["bf-initial-size", "initial_size", defaultOptions.capacity],
  ["bf-expansion-factor", "expansion", defaultOptions.expansion],
] as const;

function bloomProblem(fixed: number, words: readonly string[]): string | null {
  if (words.length === 1 && Number(words[0]) === fixed) return null;
  return (
    `only ${fixed} is supported, because all nodes must create the same filter. Give other ` +
    "values to BF.RESERVE or BF.INSERT"
  );
}

function loadProblem([path = "", ...args]: readonly string[]): string | null {
  if (!builtIn.test(path))
    return (
      "modules cannot be loaded, and only JSON, search and Bloom filters are built in. Remove " +
      "the line if your applications do not use this module"
    );
  for (let at = 0; at < args.length; at += 2) {
    const given = args[at].toLowerCase();
    const row = bloomParameters.find(([name, argument]) => given === name || given === argument);
    if (row === undefined)
      return "the module is built in, but its arguments would have no effect. Remove them";
    const problem = bloomProblem(row[2], args.slice(at + 1, at + 2));
    if (problem !== null) return `${row[1].toUpperCase()}: ${problem}`;
  }
  return null;
}

/** @returns why the line is refused, null if it is accepted, and undefined for any other line. */
export function moduleLineProblem(
  name: string,
  words: readonly string[],
): string | null | undefined {
  if (name === "loadmodule") return loadProblem(words);
  const row = bloomParameters.find(([parameter]) => parameter === name);
  return row && bloomProblem(row[2], words);
}
