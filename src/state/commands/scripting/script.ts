/**
 * SCRIPT LOAD | EXISTS | FLUSH | KILL | DEBUG, SCRIPT HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/script/
 * @module
 */
import { defineContainer, defineHelp } from "../container.ts";
import { debug } from "./script/debug.ts";
import { exists } from "./script/exists.ts";
import { flush } from "./script/flush.ts";
import { kill } from "./script/kill.ts";
import { load } from "./script/load.ts";

const container = { name: "script", group: "scripting", since: "2.6.0" };

const help = defineHelp({ ...container, since: "5.0.0" }, [
  "DEBUG (YES|SYNC|NO)",
  "    Set the debug mode for subsequent scripts executed.",
  "EXISTS <sha1> [<sha1> ...]",
  "    Return information about the existence of the scripts in the script cache.",
  "FLUSH [ASYNC|SYNC]",
  "    Flush the Lua scripts cache. Very dangerous on replicas.",
  "    When called without the optional mode argument, the behavior is determined by the",
  "    lazyfree-lazy-user-flush configuration directive. Valid modes are:",
  "    * ASYNC: Asynchronously flush the scripts cache.",
  "    * SYNC: Synchronously flush the scripts cache.",
  "KILL",
  "    Kill the currently executing Lua script.",
  "LOAD <script>",
  "    Load a script into the scripts cache without executing it.",
]);

const summary = "A container for Lua scripts management commands";

export const script = defineContainer(container, summary, [
  ...[debug, exists, flush, help, kill, load],
]);
