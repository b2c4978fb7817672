/**
 * The name of a command as its client wrote it, for SLOWLOG and MONITOR.
 * @module
 */
import type { Args } from "../../../state/commands/args.ts";

/**
 * @param name - The full name in the command table, such as "config|set".
 * @returns one word, or two for a subcommand.
 */
export function nameWords(name: string, args: Args): string[] {
  const words = name.split("|");
  const at = args.first - words.length;
  // A logged write keeps only the last word of its name.
  if (at < 0) return args.name === "" ? words : words.with(-1, args.name);
  return words.map((_word, n) =>
    args.buffer.toString("latin1", args.starts[at + n], args.ends[at + n]),
  );
}
