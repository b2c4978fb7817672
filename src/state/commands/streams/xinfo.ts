/**
 * XINFO STREAM | GROUPS | CONSUMERS key ..., XINFO HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/xinfo/
 * @module
 */
import { defineContainer } from "../container.ts";
import { consumers } from "./info/consumers.ts";
import { groups } from "./info/groups.ts";
import { stream } from "./info/stream.ts";

export const xinfo = defineContainer(
  {
    name: "xinfo",
    group: "stream",
    since: "5.0.0",
    summary: "Shows the state of a stream and its groups",
  },
  [consumers, groups, stream],
);
