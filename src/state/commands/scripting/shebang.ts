/**
 * The first line of a script or library: `#!lua flags=no-writes,allow-stale`.
 * https://redis.io/docs/latest/develop/programmability/lua-api/#script-flags
 * @module
 */
import { CommandError } from "../../keyspace/errors.ts";
import { flagNames } from "../../lua/register-function.ts";

/** A longer line is not treated as a shebang. Splitting it could exhaust memory. */
export const shebangBytesMax = 10_000;

interface Shebang {
  /** Options after the name of the engine, such as "name=lib". */
  readonly options: readonly string[];
  readonly engine: string;
  /** Bytes before the end of the first line. */
  readonly length: number;
}

/** Null if the source does not start with `#!`. */
export function readShebang(source: Buffer): Shebang | null {
  if (source[0] !== 0x23 || source[1] !== 0x21) return null;
  const end = source.indexOf(10);
  if (end < 0 || end > shebangBytesMax) throw new CommandError("ERR Invalid script shebang");
  const [engine = "", ...options] = source.toString("latin1", 0, end).split(" ");
  return { engine, options: options.filter((option) => option !== ""), length: end };
}

/** The flags of a script, such as "no-writes". @throws CommandError for unknown options. */
export function flagsOf({ engine, options }: Shebang): string[] {
  if (engine !== "#!lua")
    throw new CommandError(`ERR Unexpected engine in script shebang: ${engine}`);
  const found: string[] = [];
  for (const option of options) {
    if (!option.startsWith("flags="))
      throw new CommandError(`ERR Unknown lua shebang option: ${option}`);
    const flags = option.slice("flags=".length).split(",");
    for (const flag of flags.filter((name) => name !== "")) {
      if (!flagNames.includes(flag))
        throw new CommandError(`ERR Unexpected flag in script shebang: ${flag}`);
      found.push(flag);
    }
  }
  return found;
}
