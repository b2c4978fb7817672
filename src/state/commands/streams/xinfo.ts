/**
 * XINFO STREAM | GROUPS | CONSUMERS key ..., XINFO HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/xinfo/
 * @module
 */
import { defineContainer, defineHelp } from "../container.ts";
import { consumers } from "./info/consumers.ts";
import { groups } from "./info/groups.ts";
import { stream } from "./info/stream.ts";

const container = { name: "xinfo", group: "stream", since: "5.0.0" };

const help = defineHelp(container, [
  "CONSUMERS <key> <groupname>",
  "    Show consumers of <groupname>.",
  "GROUPS <key>",
  "    Show the stream consumer groups.",
  "STREAM <key> [FULL [COUNT <count>]",
  "    Show information about the stream.",
]);

export const xinfo = defineContainer(container, "A container for stream introspection commands", [
  consumers,
  groups,
  help,
  stream,
]);
