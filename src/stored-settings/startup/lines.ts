/**
 * Decides what an edited line of an ACL file changes, and what changes if the edit of another
 * option gives a line a new meaning. Hazard: the line may still contain grants that have been
 * revoked since, and an edit of something else must not bring them back.
 * @module
 */

import { permitsMore } from "../../state/acl/compare.ts";
import { selectorRules } from "../../state/acl/describe.ts";
import { parseFile } from "../../state/acl/file.ts";
import { defaultName, User } from "../../state/acl/user.ts";
import {
  credentialsOf,
  enabledState,
  grantsBeyond,
  loginGrant,
  passwordSetting,
  permissionGrant,
  userSetting,
  withCredentials,
} from "../grants.ts";
import type { UserDirectory } from "../users.ts";

/**
 * The option of each line, by the name of its setting. It consists of the digests of all rules, of
 * `on` or `off`, and of each credential. Comments, spelling and `acl-pubsub-default` make no
 * difference.
 */
export function lineOptions({ history, host }: UserDirectory, text: string): Map<string, string> {
  const { users } = parseFile("", text, { openChannels: false }, host.sha256);
  const optionOf = (user: User): string =>
    [String(user), user.enabled ? "on" : "off", ...credentialsOf(user)]
      .map((one) => history.digestOf(one))
      .join(" ");
  return new Map([...users].map(([name, user]) => [userSetting(name), optionOf(user)]));
}

/** With `nopass`, every password works already, so none can come back. */
export function isWithheld(users: UserDirectory, stored: User, credential: string): boolean {
  if (stored.nopass || stored.digests.has(credential)) return false;
  return users.history.isRevoked(loginGrant(stored.name, credential));
}

function hasRevokedPermissions({ history }: UserDirectory, line: User, stored: User): boolean {
  if (!permitsMore(line, stored)) return false;
  // An older history records a revocation as the user's whole line.
  const wholeLine = [userSetting(line.name), String(line)] as const;
  return history.isRevoked(permissionGrant(line)) || history.isRevoked(wholeLine);
}

/** True if the line has a grant that the user lacks because it has been revoked. */
export function hasRevokedGrant(
  users: UserDirectory,
  line: User,
  found: User | undefined,
): boolean {
  const stored = found ?? new User(line.name);
  const grants = grantsBeyond(line, stored);
  return (
    grants.some((grant) => users.history.isRevoked(grant)) ||
    hasRevokedPermissions(users, line, stored)
  );
}

interface LineEdit {
  /** Tests whether the line had a credential, or `on`, before the edit. */
  wasListed(credential: string): boolean;
  /** True for the line of "default" beside `requirepass`, which alone gives it a password. */
  readonly addsNone: boolean;
}

function credentialsAfter(
  users: UserDirectory,
  line: User,
  stored: User,
  { wasListed, addsNone }: LineEdit,
) {
  const listed = new Set(credentialsOf(line));
  const present = new Set(credentialsOf(stored));
  const added = [...listed].filter((one) => stored.nopass || !(present.has(one) || wasListed(one)));
  const given = new Set(added.filter((one) => !addsNone && !isWithheld(users, stored, one)));
  if (given.size > 0 || stored.nopass)
    return [...listed].filter((one) => given.has(one) || present.has(one));
  const kept = [...present].filter((one) => listed.has(one) || !wasListed(one));
  // A password that is withheld does not replace the last one, which would lock all clients out.
  return kept.length === 0 && added.length > 0 ? [...present] : kept;
}

/**
 * @param line - The user as the edited line describes it.
 * @param found - The user as it is now, if it exists.
 * @returns the user after the edit, or undefined if it stays deleted.
 */
export function afterEdit(
  users: UserDirectory,
  line: User,
  found: User | undefined,
  edit: LineEdit,
): User | undefined {
  const { history } = users;
  const stored = found ?? new User(line.name);
  const on = loginGrant(line.name, enabledState);
  const staysOff = !stored.enabled && (history.isRevoked(on) || edit.wasListed(enabledState));
  // In a rollback, another node's file enables the user, but only this one may return some grants.
  const isRollback =
    history.revokingFile(on) === "other" &&
    grantsBeyond(line, null).some((grant) => history.revokingFile(grant) === "own");
  if (found === undefined && line.enabled && staysOff && !isRollback) return undefined;
  const credentials = credentialsAfter(users, line, stored, edit);
  const user = withCredentials(
    hasRevokedPermissions(users, line, stored) ? stored : line,
    credentials,
  );
  user.change(line.enabled && !staysOff ? "on" : "off");
  return user;
}

/**
 * An edit of `acl-pubsub-default` is an edit of the permissions in each line that it affects. If a
 * command has changed those, or if they have been revoked, it changes only the channels.
 * @param former - The line as it was read before that edit.
 */
export function afterChannelsEdit(users: UserDirectory, former: User, line: User, stored: User) {
  const isAffected = String(permissionGrant(former)) !== String(permissionGrant(line));
  const { history } = users;
  const isRollback = history.revokingFile(permissionGrant(line)) === "own";
  const isKept =
    history.hasCommandFor(former) ||
    hasRevokedPermissions(users, line, stored) ||
    (hasRevokedPermissions(users, former, stored) && !isRollback);
  if (isAffected && !isKept) {
    const edited = withCredentials(line, credentialsOf(stored));
    edited.change(stored.enabled ? "on" : "off");
    return edited;
  }
  const user = stored.copy({ openChannels: false });
  const wanted = [line.root, ...line.selectors];
  for (const [n, was] of [former.root, ...former.selectors].entries()) {
    const { allChannels } = wanted[n];
    if (allChannels === was.allChannels) continue;
    const rules = selectorRules(was);
    const same =
      n === 0 ? [user.root] : user.selectors.filter((one) => selectorRules(one) === rules);
    for (const one of same) if (one.channels.length === 0) one.allChannels = allChannels;
  }
  return hasRevokedPermissions(users, user, stored) ? stored : user;
}

/**
 * When `requirepass` is removed, the passwords in the line of "default" take its place.
 * @param removed - The digest of that option.
 */
export function afterPasswordRemoval(
  users: UserDirectory,
  removed: string,
  line: User,
  stored: User,
): User {
  const wasListed = (one: string): boolean => users.history.digestOf(one) === removed;
  const credentials = credentialsAfter(users, line, stored, { wasListed, addsNone: false });
  return withCredentials(stored, credentials);
}

/**
 * True if a working password other than `requirepass` has been removed from the line of "default",
 * and the line has no other one that works. `requirepass` then takes over.
 */
export function hasLostPassword(users: UserDirectory, line: User | undefined): boolean {
  const { history } = users;
  const { passwords, digests } = users.storedDefault();
  if (line?.passwords.some((one) => digests.has(one))) return false;
  const listed = new Set(
    history.record("users")?.options.get(userSetting(defaultName))?.split(" "),
  );
  listed.delete(history.record("password")?.options.get(passwordSetting) ?? "");
  return passwords.some((one) => listed.has(history.digestOf(one)));
}
