/**
 * The caller of a data method, and the caller's permissions.
 * @module
 */
import type { HandlerContext } from "@connectrpc/connect";
import { StrongroomError } from "../../../base/errors.ts";
import { reads, writes } from "../../../state/acl/access.ts";
import { findListed } from "../../../state/acl/catalog.ts";
import type { User } from "../../../state/acl/user.ts";
import type { Login, UserDirectory } from "../../../stored-settings/users.ts";
import { callerKey } from "../auditing.ts";
import { isOperator, permits, principalOf } from "../rights.ts";

/** Serializable as JSON, so that it can be sent to other nodes. */
export interface Actor {
  readonly isOperator: boolean;
  /** Null if there is no ACL user. */
  readonly user: Login | null;
  /** `HOST:PORT`. */
  readonly address: string;
}

/** A session ends when its user's passwords change, so it must have started with one of these. */
export function actorOf(context: HandlerContext): Actor {
  const who = principalOf(context);
  const { from = "", port = 0 } = context.values.get(callerKey);
  return {
    isOperator: isOperator(who),
    user: who.user && { name: who.user.name, passwords: who.user.passwords },
    address: `${from.includes(":") ? `[${from}]` : from}:${port}`,
  };
}

/** The user in this group, or null if there is none. */
export function userOf(users: UserDirectory, actor: Actor): User | null {
  return actor.user && users.resume(actor.user);
}

/** True if a selector allows the command. @param name - For example, "get" or "client|list". */
export function mayRun(user: User | null, name: string): boolean {
  return user !== null && (user.unrestricted || permits(user, findListed(name)?.id));
}

export function readsAllKeys(user: User | null): boolean {
  return user !== null && [user.root, ...user.selectors].some((one) => one.allowsAllKeys(reads));
}

export function writesAnyKey({ root, selectors }: User): boolean {
  return [root, ...selectors].some(
    ({ allKeys, keys }) => allKeys || keys.some(({ allows }) => (allows & writes) !== 0),
  );
}

/**
 * Authorizes an operator, or a user who may run this command.
 * @returns the user if the command is permitted, otherwise null. @throws DATA_FORBIDDEN.
 */
export function admit(users: UserDirectory, actor: Actor, name: string): User | null {
  const user = userOf(users, actor);
  if (mayRun(user, name)) return user;
  if (actor.isOperator) return null;
  throw new StrongroomError("DATA_FORBIDDEN", `the user may not run ${titleOf(name)}`);
}

/** Turns "client|list" into "CLIENT LIST". */
export function titleOf(name: string): string {
  return name.replace("|", " ").toUpperCase();
}
