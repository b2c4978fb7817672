/**
 * XGROUP CREATE | SETID | DESTROY | CREATECONSUMER | DELCONSUMER key group ..., XGROUP HELP
 *
 * The container of these subcommands, each of which has its own file.
 * https://redis.io/docs/latest/commands/xgroup/
 * @module
 */
import { defineContainer } from "../container.ts";
import { create } from "./groups/create.ts";
import { createconsumer } from "./groups/createconsumer.ts";
import { delconsumer } from "./groups/delconsumer.ts";
import { destroy } from "./groups/destroy.ts";
import { setid } from "./groups/setid.ts";

export const xgroup = defineContainer(
  {
    name: "xgroup",
    group: "stream",
    since: "5.0.0",
    summary: "Manages a stream's groups and their consumers",
  },
  [create, createconsumer, delconsumer, destroy, setid],
);
