/**
 * XGROUP CREATE | SETID | DESTROY | CREATECONSUMER | DELCONSUMER key group ..., XGROUP HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/xgroup/
 * @module
 */
import { defineContainer, defineHelp } from "../container.ts";
import { create } from "./groups/create.ts";
import { createconsumer } from "./groups/createconsumer.ts";
import { delconsumer } from "./groups/delconsumer.ts";
import { destroy } from "./groups/destroy.ts";
import { setid } from "./groups/setid.ts";

const container = { name: "xgroup", group: "stream", since: "5.0.0" };

const help = defineHelp(container, [
  "CREATE <key> <groupname> <id|$> [option]",
  "    Create a new consumer group. Options are:",
  "    * MKSTREAM",
  "      Create the empty stream if it does not exist.",
  "    * ENTRIESREAD entries_read",
  "      Set the group's entries_read counter (internal use).",
  "CREATECONSUMER <key> <groupname> <consumer>",
  "    Create a new consumer in the specified group.",
  "DELCONSUMER <key> <groupname> <consumer>",
  "    Remove the specified consumer.",
  "DESTROY <key> <groupname>",
  "    Remove the specified group.",
  "SETID <key> <groupname> <id|$> [ENTRIESREAD entries_read]",
  "    Set the current group ID and entries_read counter.",
]);

export const xgroup = defineContainer(container, "A container for consumer groups commands", [
  create,
  createconsumer,
  delconsumer,
  destroy,
  help,
  setid,
]);
