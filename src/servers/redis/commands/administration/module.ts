/**
 * MODULE LIST | LOAD | LOADEX | UNLOAD. The list shows the built-in modules. The other subcommands
 * are refused as by a Redis with `enable-module-command no`.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { writeModules } from "../../modules.ts";
import { adminFlags, command, container } from "../define.ts";

const refusal =
  "ERR MODULE command not allowed. Strongroom cannot load or unload modules, so nothing was " +
  "changed. MODULE LIST shows the ones that are built in.";

function refused(name: string, arity: number, since: string, syntax: string): ServerCommand {
  const flags = ["admin", "noscript", "no_async_loading"];
  const summary = "Always fails, because modules cannot be loaded or unloaded";
  return command({ name, arity, flags, since, summary, arguments: syntax, refusal });
}

export const module = container({
  name: "module",
  arity: -2,
  since: "4.0.0",
  helpSince: "5.0.0",
  summary: "Describes the built-in modules",
  subcommands: [
    command({
      name: "list",
      arity: 2,
      flags: adminFlags.slice(0, 2),
      since: "4.0.0",
      summary: "Lists the built-in modules",
      tips: ["nondeterministic_output_order"],
      run: ({ reply }) => writeModules(reply),
    }),
    refused("load", -3, "4.0.0", "path arg?*"),
    refused("loadex", -3, "7.0.0", "path configs=CONFIG?*+{name value} args:string=?*"),
    refused("unload", 3, "4.0.0", "name"),
  ],
});
