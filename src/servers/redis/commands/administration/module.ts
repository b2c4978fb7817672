/**
 * MODULE LIST | LOAD | LOADEX | UNLOAD. O(1). There are no modules: the list is empty, and the
 * other subcommands are refused as by a Redis with `enable-module-command no`.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { adminFlags, command, container } from "../define.ts";

const refusal =
  'ERR MODULE command not allowed. If the enable-module-command option is set to "local", you ' +
  "can run it from a local connection, otherwise you need to set this option in the " +
  "configuration file, and then restart the server.";

function refused(name: string, arity: number, since: string): ServerCommand {
  const flags = ["admin", "noscript", "no_async_loading"];
  const summary = "Refused: there are no modules";
  return command({ name, arity, flags, since, summary, refusal });
}

export const module = container({
  name: "module",
  arity: -2,
  since: "4.0.0",
  helpSince: "5.0.0",
  summary: "A container for module commands",
  complexity: "Depends on subcommand.",
  subcommands: [
    command({
      name: "list",
      arity: 2,
      flags: adminFlags.slice(0, 2),
      since: "4.0.0",
      summary: "List all modules loaded by the server",
      complexity: "O(N) where N is the number of loaded modules.",
      tips: ["nondeterministic_output_order"],
      run: ({ reply }) => reply.array(0),
    }),
    refused("load", -3, "4.0.0"),
    refused("loadex", -3, "7.0.0"),
    refused("unload", 3, "4.0.0"),
  ],
});
