/**
 * Checks a command against its definition, and phrases refusals as Redis does. It is used by
 * callers without a command table: the library, and scripts for each command that they call.
 * @module
 */
import type { Args } from "../commands/args.ts";
import { type CommandSpec, isWrite } from "../commands/command.ts";
import { CommandAccess } from "./access.ts";
import { findListed } from "./catalog.ts";
import type { Denial } from "./selector.ts";
import type { User } from "./user.ts";

const known = new WeakMap<CommandSpec, CommandAccess>();

/** @param spec - For a container, the spec of its subcommand. */
export function accessOf(spec: CommandSpec): CommandAccess {
  const found = known.get(spec) ?? new CommandAccess(spec.name, isWrite(spec), spec);
  known.set(spec, found);
  return found;
}

const knownNames = new Map<string, CommandAccess>();

/**
 * Describes the access of a command that has no `CommandSpec` because the server handles it itself,
 * such as PUBLISH or CONFIG GET. Only scripts are checked this way, so the only argument that needs
 * a rule is the channel of PUBLISH and SPUBLISH.
 * @param name - In lower case, without subcommand.
 */
export function accessNamed(name: string, args: Args): CommandAccess {
  const isContainer = args.count > 0 && (findListed(name)?.subcommands.length ?? 0) > 0;
  const inner = isContainer ? findListed(`${name}|${args.beginning(0, 32)}`) : undefined;
  const full = inner?.name ?? name;
  const isPublish = full === "publish" || full === "spublish";
  const found =
    knownNames.get(full) ?? new CommandAccess(full, false, isPublish ? { channels: "first" } : {});
  knownNames.set(full, found);
  return found;
}

/**
 * Returns null if the user may run the command.
 * @param spec - For a container, the spec of its subcommand. In that case `args` start after both
 *   names.
 */
export function denialOf(user: User, spec: CommandSpec, args: Args, db: number): Denial | null {
  return user.unrestricted ? null : user.denial(accessOf(spec), args, db);
}

/**
 * The reason, without an error code. It does not include any key or channel name.
 * @param name - Full name of the command, such as "config|get".
 */
function reasonText({ reason }: Denial, user: User, name: string): string {
  if (reason === "database") return "No permissions to access database";
  if (reason !== "command") return `No permissions to access a ${reason}`;
  return `User ${user.name} has no permissions to run the '${name}' command`;
}

/** The error returned to a client. */
export const denialText = (denial: Denial, user: User, name: string): string =>
  `NOPERM ${reasonText(denial, user, name)}`;

/** The error raised by `redis.call`. */
export const scriptDenialText = (denial: Denial, user: User, name: string): string =>
  `ERR ACL failure in script: ${reasonText(denial, user, name)}`;

/** @param option - Result of `User.deniedOption`. */
export function deniedOptionText(option: string): string {
  return `ERR ${option} option of SORT denied due to insufficient ACL permissions.`;
}

/** The complete error reply, or null if the user may run the command. */
export function refusalOf(user: User, spec: CommandSpec, args: Args, db: number): string | null {
  const denial = denialOf(user, spec, args, db);
  if (denial !== null) return denialText(denial, user, spec.name);
  const option = user.unrestricted ? null : user.deniedOption(accessOf(spec), args, db);
  return option === null ? null : deniedOptionText(option);
}
