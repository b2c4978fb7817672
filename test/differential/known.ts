/**
 * The commands of this server, divided by whether redis-server 7.0 has them.
 * @module
 */
import { serverCommands } from "../../src/servers/redis/commands/index.ts";
import { makeTable } from "../../src/servers/redis/server/command-table.ts";
import { commands } from "../../src/state/commands/table.ts";
import { isInRedis70 } from "../../src/state/commands/testing/redis-version.ts";

export const table = makeTable(commands, serverCommands);

/** Full names of the commands that Redis 7.0 lacks. */
export const later = table.all
  .filter(({ spec, server }) => !isInRedis70(spec ?? server!))
  .map(({ name }) => name);
