/**
 * `backup prune` makes the leader delete the old part of its timeline earlier than `--backup-keep`
 * would.
 * @module
 */
import type { Command } from "commander";
import { StrongroomError } from "../../base/errors.ts";
import { parseTime } from "../../setup/time.ts";
import { longChange } from "../admin/call.ts";
import { addGroupTarget, inGroups } from "../admin/groups.ts";
import { print, renderTime } from "../admin/print.ts";
import { clientOf, type Options } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

const examples = `
The node first takes a base backup. It keeps the last base backup before the given time, because
later times depend on it. With \`now\`, only the new one is kept. Other timelines are not changed.

Examples:
  $ strongroom backup prune --before 2026-12-25T10:00:00Z --data-dir rooms
  $ strongroom backup prune --before now --data-dir rooms`;

/** A time that is only a few hours ahead means "now" in another time zone or on another clock. */
const aheadMsMax = 2 * 86_400_000;

/** @returns milliseconds since 1970. @throws CONFIG_INVALID. */
export function beforeMsOf(text: string, nowMs: number): number {
  if (text === "now") return Number.MAX_SAFE_INTEGER;
  const beforeMs = parseTime("--before", text);
  if (beforeMs <= nowMs + aheadMsMax) return beforeMs;
  // A mistyped year or month would delete all history.
  const why = "--before is days in the future: to keep only a new base backup, use --before now";
  throw new StrongroomError("CONFIG_INVALID", why);
}

export function addBackupPrune(backup: Command, context: CliContext): void {
  addGroupTarget(backup.command("prune"))
    .summary("delete the oldest part of the backup")
    .description(
      "Asks the running node to delete everything that is not needed to restore to the given " +
        "time or later. This cannot be undone.",
    )
    .requiredOption("--before <time>", "the oldest time that must remain restorable, or `now`")
    .option("--request-id <hex>", "retry a request whose response was lost")
    .addHelpText("after", examples)
    .action(async (options: Options) => {
      const beforeMs = beforeMsOf(String(options.before), context.clock.nowMs());
      await inGroups(context, options, async (context, options) => {
        const client = await clientOf(context, options);
        if (options.json !== true) context.err("taking a base backup, then deleting…");
        const answer = await longChange(context, options, (requestId) =>
          client.pruneBackup({ beforeMs, requestId }),
        );
        print(context, options, answer, ({ oldestMs, bases, isComplete }) => [
          `the backup now begins at ${renderTime(oldestMs)}, and has ${bases} base(s)`,
          ...(isComplete
            ? []
            : ["the older keys have been deleted; the node is still deleting their data"]),
        ]);
      });
    });
}
