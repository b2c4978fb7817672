/**
 * The other DEBUG subcommands for test suites: SLEEP seconds, ERROR text, SET-ACTIVE-EXPIRE 0 | 1,
 * RELOAD [MERGE] [NOFLUSH] [NOSAVE], LOADAOF, DROPCACHE (not in Redis), and subcommands that are
 * accepted without effect. ERROR replies with the given error, all others with +OK.
 * @module
 */
import { syntaxError } from "../../../../../state/commands/errors.ts";
import { CommandError } from "../../../../../state/keyspace/errors.ts";
import type { Call } from "../../../context.ts";
import { parseMemory } from "../../../memory-size.ts";
import { ok } from "../../define.ts";
import type { DebugSubcommand } from "./subcommand.ts";

const secondsMax = 3600;
const packedBytesMax = 2 ** 32;
const reloadOptions = ["merge", "noflush", "nosave"];

function sub(
  name: string,
  syntax: string,
  summary: string,
  run: DebugSubcommand["run"],
): DebugSubcommand {
  const count = syntax === "" ? 0 : syntax.split(" ").length;
  return { name, arguments: syntax, summary, argumentsMin: count, argumentsMax: count, run };
}

/** Like C's strtod, which returns 0 for text that is not a number. */
function sleep({ server, args, reply }: Call): void {
  const seconds = Number.parseFloat(args.beginning(0, 64)) || 0;
  if (seconds > secondsMax) throw syntaxError();
  if (seconds > 0) server.host.block(seconds * 1000);
  reply.ok();
}

async function reload({ server, args, reply }: Call): Promise<void> {
  for (let i = 0; i < args.count; i++)
    if (!reloadOptions.some((option) => args.is(i, option)))
      throw new CommandError(
        "ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.",
      );
  await server.engine.evictAll();
  reply.ok();
}

/** Like C's atoi, which returns 0 for text that is not a number. */
function activeExpire({ server, args, reply }: Call): void {
  server.setActiveExpiry((Number.parseInt(args.beginning(0, 32), 10) || 0) !== 0);
  reply.ok();
}

function packedThreshold({ args, reply }: Call): void {
  const bytes = parseMemory(args.beginning(0, 32));
  if (bytes === null || bytes > packedBytesMax)
    throw new CommandError(
      "ERR argument must be a memory value bigger than 1 and smaller than 4gb",
    );
  reply.ok();
}

const nothing = "Replies OK and has no effect";
const dropped = "Saves, then empties the cache";
const reloading = { later: true, run: reload } as const;

export const switches: readonly DebugSubcommand[] = [
  sub("aof-flush-sleep", "microseconds", nothing, ok),
  sub("change-repl-id", "", nothing, ok),
  { ...sub("dropcache", "", dropped, ok), ...reloading },
  sub("error", "text", "Replies with the given error", ({ args, reply }) =>
    reply.error(args.text(0)),
  ),
  { ...sub("loadaof", "", dropped, ok), ...reloading },
  sub("pause-cron", "flag", nothing, ok),
  sub("quicklist-packed-threshold", "size", nothing, packedThreshold),
  { ...sub("reload", "option?*", dropped, ok), ...reloading, argumentsMin: 0, argumentsMax: 9 },
  { ...sub("replicate", "text", nothing, ok), argumentsMax: Number.POSITIVE_INFINITY },
  sub("set-active-expire", "flag", "Turns active expiry off (0) or on (1)", activeExpire),
  sub("set-disable-deny-scripts", "flag", nothing, ok),
  sub("sleep", "seconds", "Blocks this node for the given number of seconds", sleep),
];
