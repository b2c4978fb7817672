/**
 * A *grant* is a value whose return could not be repaired, because it exposes or evicts data: a
 * password, `nopass`, `on`, a user's permissions, or a value of three parameters. This module finds
 * the grants that a change takes away. `SettingHistory` remembers them.
 * @module
 */
import { permitsMore } from "../state/acl/compare.ts";
import { defaultName, User } from "../state/acl/user.ts";

export { permitsMore };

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
