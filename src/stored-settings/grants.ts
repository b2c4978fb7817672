/**
 * A *grant* is a value whose return could not be repaired, because it exposes or evicts data: a
 * password, `nopass`, `on`, a user's permissions, or a value of three parameters. This module finds
 * the grants that a change takes away. `SettingHistory` remembers them.
 * @module
 */
import { isAuditRule } from "../state/acl/audit-rules.ts";
import type { NamePattern } from "../state/acl/patterns.ts";
import type { Selector } from "../state/acl/selector.ts";
import { defaultName, User } from "../state/acl/user.ts";

export type Grant = readonly [setting: string, value: string];

/** The names of settings that are not parameters. */
export const passwordSetting = "requirepass";
export const userSetting = (name: string): string => `user ${name}`;

const anyPassword = "nopass";
export const enabledState = "on";

/** The digests of a user's passwords, or `anyPassword`. */
export function credentialsOf(user: User | null | undefined): readonly string[] {
  return user?.nopass ? [anyPassword] : (user?.passwords ?? []);
}

export function withCredentials(user: User, credentials: readonly string[]): User {
  const changed = user.copy({ openChannels: false });
  changed.change("resetpass");
  for (const one of credentials) changed.change(one === anyPassword ? one : `#${one}`);
  return changed;
}

/** @param word - A credential, or `enabledState`. */
export function loginGrant(name: string, word: string): Grant {
  return [name === defaultName ? passwordSetting : `password of ${name}`, word];
}

export function permissionGrant(user: User): Grant {
  const bare = withCredentials(user, []);
  bare.change("off");
  return [userSetting(user.name), String(bare)];
}

const covers = (wide: NamePattern, { text }: NamePattern): boolean =>
  wide.text === text || wide.covers(text.split(/[*?[\\]/)[0]);

function isWithin(one: Selector, other: Selector): boolean {
  const hasFirst = ([id, words]: [number, readonly string[]]): boolean =>
    other.commands[id] === 1 || words.every((word) => other.firstArguments.get(id)?.includes(word));
  const hasKeys = one.keys.every((pattern) =>
    other.keys.some((wide) => (pattern.allows & ~wide.allows) === 0 && covers(wide, pattern)),
  );
  const hasChannels = one.channels.every((own) => other.channels.some((wide) => covers(wide, own)));
  return (
    one.commands.every((isAllowed, id) => isAllowed <= other.commands[id]) &&
    [...one.firstArguments].every(hasFirst) &&
    (other.allKeys || (!one.allKeys && hasKeys)) &&
    (other.allChannels || (!one.allChannels && hasChannels)) &&
    (other.databases === null || one.databases?.isSubsetOf(other.databases) === true)
  );
}

/** False only if `other` certainly has every permission of `user`. An audit rule has none. */
export function permitsMore(user: User, other: User): boolean {
  const theirs = [other.root, ...other.selectors];
  const isCovered = (one: Selector) => theirs.some((wide) => isWithin(one, wide));
  return !isAuditRule(user) && ![user.root, ...user.selectors].every(isCovered);
}

function riskOf(name: string, value: string): number {
  if (name === "maxmemory") return value === "0" ? 0 : 1 / Number(value);
  if (name === "maxmemory-policy") return "nva".indexOf(value[0]);
  return Number(name === "protected-mode" && value === "no");
}

/** True if a parameter's value evicts more keys, or admits more clients, than another one. */
export function isRiskier(name: string, value: string, other: string): boolean {
  return riskOf(name, value) > riskOf(name, other);
}

/** The grants of a user that are missing from its other state. */
export function grantsBeyond(user: User | null | undefined, other: User | null | undefined) {
  const wordsOf = (one: typeof user) =>
    [one?.enabled ? enabledState : [], credentialsOf(one)].flat();
  if (!user) return [];
  const kept = new Set(wordsOf(other));
  const logins = wordsOf(user).filter((word) => !kept.has(word));
  const grants = logins.map((word) => loginGrant(user.name, word));
  const hasMore = permitsMore(user, other ?? new User(user.name));
  return hasMore ? [...grants, permissionGrant(user)] : grants;
}
