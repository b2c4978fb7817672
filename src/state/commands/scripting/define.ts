/**
 * The common parts of EVAL, EVALSHA and their read-only variants.
 * @module
 */
import type { Args } from "../args.ts";
import type { CommandContext, CommandFlag } from "../command.ts";
import { noScript, type ScriptCommand } from "./evaluate.ts";
import { ScriptValues } from "./values.ts";

export const scriptFlags: readonly CommandFlag[] = [
  ...(["noscript", "stale", "skip_monitor", "no_mandatory_keys", "movablekeys"] as const),
];

export const scriptParts = {
  arity: -3,
  keys: { first: 0, last: 0, step: 0 },
  readKind: "script",
  group: "scripting",
  complexity: "That of the script",
  parse: (args: Args): ScriptCommand => {
    const values = new ScriptValues(args, 1);
    return { script: args.bytes(0), values };
  },
} as const;

const digestLength = 40;

/** `parse` of EVALSHA and EVALSHA_RO. Redis checks the digest's length first. */
export function parseStored(args: Args): ScriptCommand {
  if (args.bytes(0).length !== digestLength) throw noScript();
  return scriptParts.parse(args);
}

/**
 * `preload.keys` of a command that compiles code: a node without a working interpreter refuses it,
 * instead of halting when it applies the log entry.
 */
export const needsInterpreter = ({ inner }: CommandContext): void => inner?.scripts.prepare();
