/**
 * FUNCTION LOAD | LIST | DELETE | FLUSH | DUMP | RESTORE | STATS | KILL, FUNCTION HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/function/
 * @module
 */
import { defineContainer } from "../container.ts";
import { deleteLibrary } from "./function/delete.ts";
import { dump } from "./function/dump.ts";
import { flush } from "./function/flush.ts";
import { kill } from "./function/kill.ts";
import { list } from "./function/list.ts";
import { load } from "./function/load.ts";
import { restore } from "./function/restore.ts";
import { stats } from "./function/stats.ts";

export const functionCommand = defineContainer(
  {
    name: "function",
    group: "scripting",
    since: "7.0.0",
    summary: "Manages the libraries of Lua functions",
  },
  [deleteLibrary, dump, flush, kill, list, load, restore, stats],
);
