/**
 * The callers of the admin port, and the methods that each may call. An operator manages the node
 * but sees no data. An ACL user sees the data that its rules permit. Applications know ACL
 * passwords, so no rule lets a user change keys or backups. See docs/operations/console.md.
 * @module
 */
import type { DescMethod, DescService } from "@bufbuild/protobuf";
import { createContextKey, type HandlerContext } from "@connectrpc/connect";
import { StrongroomError } from "../../base/errors.ts";
import { findListed, idsIn } from "../../state/acl/catalog.ts";
import type { User } from "../../state/acl/user.ts";

/** `console` is a session that was started with a token from `strongroom console`. */
export type Credential = "certificate" | "token" | "console" | "read token";

export interface Principal {
  /** Null for an unauthenticated client, and for a caller who is only an ACL user. */
  readonly credential: Credential | null;
  /** The session's ACL user, with its current rules. */
  readonly user: User | null;
}

export const anonymous: Principal = { credential: null, user: null };
export const principalKey = createContextKey<Principal>(anonymous);

export const isOperator = ({ credential }: Principal): boolean =>
  credential !== null && credential !== "read token";

/** True if the rules permit the command with this id for at least some keys. */
export function permits(user: User, id: number | undefined): boolean {
  return [user.root, ...user.selectors].some(({ commands }) => commands[id ?? -1] === 1);
}

const hasStatus = (who: Principal): boolean =>
  isOperator(who) || (who.user !== null && permits(who.user, findListed("info")?.id));

function hasAdmin(who: Principal): boolean {
  const { user } = who;
  if (user === null || isOperator(who)) return isOperator(who);
  return hasStatus(who) && (idsIn("admin") ?? [-1]).every((id) => permits(user, id));
}

/**
 * For each right, a predicate that matches the callers who have it, and a description of those
 * callers.
 */
const holders = {
  anyone: [() => true, ""],
  user: [(who) => who.user !== null, "an ACL user"],
  login: [(who) => who.user !== null || isOperator(who), "an operator, or an ACL user"],
  monitor: [
    (who) => who.credential === "read token" || hasStatus(who),
    "an operator, or a user who may run INFO",
  ],
  inspect: [
    (who) => who.credential === "read token" || hasAdmin(who),
    "an operator, or a user who may run INFO and all of @admin",
  ],
  status: [hasStatus, "an operator, or a user who may run INFO"],
  admin: [hasAdmin, "an operator, or a user who may run INFO and all of @admin"],
  operator: [isOperator, "an operator"],
} satisfies Record<string, readonly [(who: Principal) => boolean, string]>;

export type Right = keyof typeof holders;

export const hasRight = (who: Principal, right: Right): boolean => holders[right][0](who);

/** True for the rights that, like INFO, neither reveal data nor change anything. */
export const allowsProvisionalLogin = (right: Right): boolean =>
  right === "anyone" || right === "monitor" || right === "status";

/** The reason for rejecting a call, or null if it is permitted. */
export function refusalOf(who: Principal, right: Right): StrongroomError | null {
  if (hasRight(who, right)) return null;
  if (who.credential === "read token") return new StrongroomError("ADMIN_READ_ONLY");
  if (who.credential === null && who.user === null)
    return new StrongroomError("ADMIN_UNAUTHENTICATED");
  return new StrongroomError("ADMIN_NOT_PERMITTED", `it needs ${holders[right][1]}`);
}

/** The right that each method of a service requires. Unlisted methods are for operators only. */
export function rightsOf<Service extends DescService>(
  service: Service,
  rights: { readonly [Name in keyof Service["method"]]?: Right },
): [DescMethod, Right][] {
  return service.methods.map((method) => [method, rights[method.localName] ?? "operator"]);
}

/** The caller of a method. */
export const principalOf = ({ values }: HandlerContext): Principal => values.get(principalKey);
