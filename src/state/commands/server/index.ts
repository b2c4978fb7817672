/**
 * All commands for whole databases, for the command table.
 * @module
 */
import type { CommandSpec } from "../command.ts";
import { flushall } from "./flushall.ts";
import { flushdb } from "./flushdb.ts";
import { swapdb } from "./swapdb.ts";

export const databaseCommands: readonly CommandSpec[] = [flushall, flushdb, swapdb];
