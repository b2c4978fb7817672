/**
 * The commands that change users, settings and the process.
 * @module
 */
import type { ServerCommand } from "../../context.ts";
import { acl } from "./acl.ts";
import { config } from "./config.ts";
import { debug } from "./debug.ts";
import { module } from "./module.ts";
import { searchConfig } from "./search-config.ts";
import { shutdown } from "./shutdown.ts";

export const administrationCommands: readonly ServerCommand[] = [
  acl,
  config,
  debug,
  module,
  searchConfig,
  shutdown,
];
