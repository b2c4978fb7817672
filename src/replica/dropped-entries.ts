/**
 * Tells the operator about log entries that have failed or were dropped, and blocks the command
 * that keeps causing them. The reports name the user and the command, never arguments.
 * @module
 */

import { ownUser } from "./api/user-tag.ts";
import type { EntryGuard } from "./apply/entry-guard.ts";
import type { Cause, Failure } from "./apply/progress-file.ts";
import type { Crash } from "./files/activity-file.ts";
import type { NodeContext } from "./node-context.ts";
import { type CommandBlocks, commandName } from "./shared/command-blocks.ts";

export const causeTexts: Readonly<Record<Cause | Crash["cause"], string>> = {
  crash: "the process died while running it, possibly out of memory",
  exception: "it raised an unexpected error",
  budget: "it went far beyond its work budget",
  watchdog: "it did not finish",
  memory: "the process ran out of memory",
  signal: "the process aborted, possibly out of memory",
};

export function describeRequest(command: number, user: string | null): string {
  const of = user === null ? "an unknown user" : user === ownUser ? "the node" : `user ${user}`;
  return `command ${commandName(command)} of ${of}`;
}

const blamed = (user: string | null) => (user === null || user === ownUser ? {} : { user });

/** For example, `entry 81, command eval of user app: it did not finish`. */
export function describeFailure(failure: Failure, blocks: CommandBlocks): string {
  const request = describeRequest(failure.command, blocks.userOf(failure.user));
  return `entry ${failure.index}, ${request}: ${causeTexts[failure.cause]}`;
}

/**
 * Reports the entries that this node has dropped, if any. Call after the registration that carries
 * the verdict, and before clients are served, so that a new block applies from the first request.
 */
export async function reportDrop(
  node: NodeContext,
  entryGuard: EntryGuard,
  blocks: CommandBlocks,
): Promise<void> {
  const failure = entryGuard.dropped;
  if (failure === null) return;
  const { index, command, cause } = failure;
  const user = blocks.userOf(failure.user);
  const detail = { command: commandName(command), entry: index, cause };
  node.alarm("entry-dropped", describeFailure(failure, blocks));
  node.audit.note({ event: "node", what: "drop-entry", ...blamed(user), detail });
  // If the log refuses the write, the only consequence is that this drop is not counted.
  const blockMs = user === null ? 0 : await blocks.countDrop(command, user).catch(() => 0);
  entryGuard.dropped = null;
  reportBlock(node, command, user, blockMs, detail);
}

/** @param blockMs - The duration of the block, or 0 if there is none to report. */
export function reportBlock(
  { alarm, audit }: NodeContext,
  command: number,
  user: string | null,
  blockMs: number,
  reason: { readonly cause: string },
): void {
  if (blockMs === 0) return;
  const seconds = blockMs / 1000;
  alarm("command-blocked", `${describeRequest(command, user)}, for ${seconds} s`);
  const detail = { command: commandName(command), ...reason, seconds };
  audit.note({ event: "node", what: "block-command", ...blamed(user), detail });
}
