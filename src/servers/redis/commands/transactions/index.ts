/**
 * The transaction commands.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { discard } from "./discard.ts";
import { exec } from "./exec.ts";
import { multi } from "./multi.ts";
import { unwatch } from "./unwatch.ts";
import { watch } from "./watch.ts";

export const transactionsCommands: readonly ServerCommand[] = [
  discard,
  exec,
  multi,
  unwatch,
  watch,
];
