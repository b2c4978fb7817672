/**
 * Lets commands find the local node from any folder. Hazard: the node that is found may not be the
 * one that the user has in mind, so this applies only to commands that change nothing themselves.
 * @module
 */
import type { Command } from "commander";
import { whereUsable } from "../../platform/disk/path-errors.ts";
import { runningDataDirs } from "../../servers/admin/find.ts";
import type { CliContext } from "../context.ts";
import { settingsOf } from "../settings/read.ts";
import { settingTable } from "../settings/table.ts";

/** The last words of these commands, so `status` includes `keys status`. */
const readOnlyCommands = ["status", "health", "console", "doctor"];

/**
 * Sets `--data-dir` to that of the only running node, if the user has not chosen a node and the
 * default directory does not exist.
 */
export function preferLocalNode(context: CliContext, command: Command): void {
  const { dataDir, stateDir, config, url } = command.opts();
  if (!readOnlyCommands.includes(command.name()) || (dataDir ?? url) !== undefined) return;
  const settings = settingsOf(context, { stateDir, config });
  const fallback = settingTable["data-dir"].default;
  if (settings["data-dir"] !== fallback) return;
  if (whereUsable(fallback, () => context.disk.status(fallback)) !== null) return;
  const running = runningDataDirs(context.disk, settings["state-dir"]);
  if (running.length !== 1) return;
  command.setOptionValue("dataDir", running[0]);
  context.err(`Using the node with the data directory ${running[0]}`);
}
