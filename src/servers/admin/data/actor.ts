/**
 * The caller of a method that concerns data, and his permissions.
 * @module
 */
import type { HandlerContext } from "@connectrpc/connect";
import { StrongroomError } from "../../../base/errors.ts";
import { reads } from "../../../state/acl/access.ts";
import { findListed } from "../../../state/acl/catalog.ts";
import type { Login, UserDirectory } from "../../../state/acl/directory.ts";
import type { User } from "../../../state/acl/user.ts";
import { callerKey } from "../auditing.ts";
import { isOperator, permits, principalOf } from "../rights.ts";

/** It fits into JSON, for other nodes. */
export interface Actor {
  readonly isOperator: boolean;
  /** Null without an ACL user. */
  readonly user: Login | null;
  /** `HOST:PORT`. */
  readonly address: string;
}

/** A session ends when the passwords of its user change, so it began with one of them. */
export function actorOf(context: HandlerContext): Actor {
  const who = principalOf(context);
  const { from = "", port = 0 } = context.values.get(callerKey);
  return {
    isOperator: isOperator(who),
    user: who.user && { name: who.user.name, passwords: who.user.passwords },
    address: `${from.includes(":") ? `[${from}]` : from}:${port}`,
  };
}

/** The user in this group; null if there is none. */
export function userOf(users: UserDirectory, actor: Actor): User | null {
  return actor.user && users.resume(actor.user);
}

/** True if a selector has the command. @param name - "get", "client|list". */
export function mayRun(user: User | null, name: string): boolean {
  return user !== null && (user.unrestricted || permits(user, findListed(name)?.id));
}

export function readsAllKeys(user: User | null): boolean {
  return user !== null && [user.root, ...user.selectors].some((one) => one.allowsAllKeys(reads));
}

/**
 * Admits an operator, and a user who may run this command.
 * @returns the user if he may run it, else null. @throws DATA_FORBIDDEN.
 */
export function admit(users: UserDirectory, actor: Actor, name: string): User | null {
  const user = userOf(users, actor);
  if (mayRun(user, name)) return user;
  if (actor.isOperator) return null;
  throw new StrongroomError("DATA_FORBIDDEN", `the user may not run ${titleOf(name)}`);
}

/** "CLIENT LIST" for "client|list". */
export function titleOf(name: string): string {
  return name.replace("|", " ").toUpperCase();
}
