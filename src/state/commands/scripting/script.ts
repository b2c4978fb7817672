/**
 * SCRIPT LOAD | EXISTS | FLUSH | KILL | DEBUG | SHOW, SCRIPT HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/script/
 * @module
 */
import { defineContainer } from "../container.ts";
import { debug } from "./script/debug.ts";
import { exists } from "./script/exists.ts";
import { flush } from "./script/flush.ts";
import { kill } from "./script/kill.ts";
import { load } from "./script/load.ts";
import { show } from "./script/show.ts";

export const script = defineContainer(
  {
    name: "script",
    group: "scripting",
    since: "2.6.0",
    helpSince: "5.0.0",
    summary: "Manages the stored Lua scripts",
  },
  [debug, exists, flush, kill, load, show],
);
