/**
 * FT.CONFIG GET option and FT.CONFIG SET option value. They are older names for the search
 * parameters of CONFIG.
 * @module
 */
import { Args } from "../../../../state/commands/args.ts";
import { unsupported } from "../../../../state/search/text/scanner.ts";
import type { ServerCommand } from "../../context.ts";
import { adminFlags, command, container } from "../define.ts";
import { configSet } from "./config.ts";

const parameters: ReadonlyMap<string, string> = new Map([
  ["DEFAULT_DIALECT", "search-default-dialect"],
  ["TIMEOUT", "search-timeout"],
]);

const optionIn = (args: Args): string => args.beginning(0, 64).toUpperCase();

/** Returns the arguments for CONFIG SET. An unknown option keeps its name. */
function translated(args: Args): Args {
  return Args.of(parameters.get(optionIn(args)) ?? optionIn(args), args.bytes(1));
}

const get = command({
  name: "get",
  arity: 3,
  flags: adminFlags,
  group: "search",
  summary: "Shows one search parameter, or all of them with *",
  arguments: "option",
  run({ server, args, reply }) {
    const wanted = optionIn(args);
    const found = [...parameters].filter(([option]) => wanted === "*" || option === wanted);
    if (reply.resp3) reply.map(found.length);
    else reply.array(found.length);
    for (const [option, parameter] of found) {
      if (!reply.resp3) reply.array(2);
      reply.simple(option);
      reply.bulkText(server.settings.get(parameter) ?? "");
    }
  },
});

const set = command({
  name: "set",
  arity: 4,
  flags: adminFlags,
  group: "search",
  summary: "Changes a search parameter",
  arguments: "option value",
  audited: (call) => configSet.audited?.({ ...call, args: translated(call.args) }) ?? null,
  answersLater: (args, server) => configSet.answersLater?.(translated(args), server) === true,
  run(call) {
    if (!parameters.has(optionIn(call.args))) throw unsupported(`FT.CONFIG ${optionIn(call.args)}`);
    return configSet.run?.({ ...call, args: translated(call.args) });
  },
});

export const searchConfig: ServerCommand = container({
  name: "ft.config",
  arity: -2,
  group: "search",
  summary: "Shows and changes the search parameters",
  subcommands: [get, set],
});
