/**
 * Helpers for defining the commands in this folder.
 * @module
 */
import { helpSummary, writeHelp } from "../../../state/commands/container.ts";
import type { Call, ServerCommand } from "../context.ts";

/** Flags for commands that are always allowed, and for administrative commands. */
export const always = ["loading", "stale"] as const;
export const adminFlags = ["admin", "noscript", "loading", "stale"] as const;
export const sessionFlags = ["noscript", "loading", "stale"] as const;
export const entryFlags = [
  "noscript",
  "loading",
  "stale",
  "fast",
  "no_auth",
  "allow_busy",
] as const;

type Required = Pick<ServerCommand, "name" | "arity" | "flags" | "summary">;

/** Defines a command. By default it is in the "server" group, runs in order, and is O(1). */
export function command(parts: Required & Partial<ServerCommand>): ServerCommand {
  return { group: "server", complexity: "O(1)", when: "in-order", ...parts };
}

/** Defines a container command with the given `subcommands` and a HELP subcommand. */
export function container(
  given: Omit<Required, "flags"> &
    Partial<ServerCommand> & { subcommands: ServerCommand[]; helpSince?: string },
): ServerCommand {
  const { helpSince = given.since, ...parts } = given;
  const help = command({
    name: "help",
    arity: 2,
    flags: always,
    ...(helpSince === undefined ? {} : { since: helpSince }),
    group: parts.group ?? "server",
    summary: helpSummary,
    run: ({ reply }) => writeHelp(reply, parts.name, subcommands),
  });
  const subcommands: ServerCommand[] = [...parts.subcommands, help];
  return { group: "server", when: "in-order", flags: [], ...parts, subcommands };
}

/** Replies +OK. */
export function ok({ reply }: Call): void {
  reply.ok();
}

export function bulkLatin1(call: Pick<Call, "reply">, text: string): void {
  call.reply.bulk(Buffer.from(text, "latin1"));
}

/** The tips for a command that a cluster client sends to every node. */
export const forAllNodes = ["request_policy:all_nodes", "response_policy:all_succeeded"];
