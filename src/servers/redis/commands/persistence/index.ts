/**
 * The commands with which Redis saves its data.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { bgrewriteaof } from "./bgrewriteaof.ts";
import { bgsave } from "./bgsave.ts";
import { lastsave } from "./lastsave.ts";
import { save } from "./save.ts";

export const persistenceCommands: readonly ServerCommand[] = [bgrewriteaof, bgsave, lastsave, save];
