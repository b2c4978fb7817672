/**
 * Decides what an edited line of an ACL file changes. Hazard: the line may still contain a password
 * that a command has revoked, or belong to a user whom a command has disabled or deleted. An edit
 * to its permissions must not undo that, so only the grants that were added count as changes.
 * An edited line never leaves its user enabled or without a password against what it says.
 * @module
 */
import type { UserDirectory } from "../../../state/acl/directory.ts";
import {
  anyPassword,
  credentialsOf,
  grantsOf,
  passwordSettingOf,
  type Start,
  userSetting,
} from "../../../state/acl/setting-history.ts";
import type { User } from "../../../state/acl/user.ts";
import { parseFile } from "../acl-file.ts";

export function withCredentials(user: User, credentials: readonly string[]): User {
  const changed = user.copy({ openChannels: false });
  changed.change("resetpass");
  for (const one of credentials) changed.change(one === anyPassword ? one : `#${one}`);
  return changed;
}

const stateOf = ({ enabled }: User): string => (enabled ? "on" : "off");

/**
 * The option of each line, by the name of its setting. It consists of the digests of all rules, of
 * `on` or `off`, and of each credential. Comments, spelling and `acl-pubsub-default` make no
 * difference.
 */
export function lineOptions({ history, host }: UserDirectory, text: string): Map<string, string> {
  const { users } = parseFile("", text, { openChannels: false }, host.sha256);
  const optionOf = (user: User): string =>
    [String(user), stateOf(user), ...credentialsOf(user)]
      .map((one) => history.digestOf(one))
      .join(" ");
  return new Map([...users].map(([name, user]) => [userSetting(name), optionOf(user)]));
}

/**
 * @param line - The user as the edited line describes it.
 * @param stored - The user as it is now, if it exists.
 * @param known - The options of the lines that are no edit, separated by spaces.
 * @returns the user after the edit, or undefined if it stays deleted.
 */
export function afterEdit(
  { history }: UserDirectory,
  line: User,
  stored: User | undefined,
  previous: Start,
  known: string,
): User | undefined {
  const started = previous.options.get(userSetting(line.name))?.split(" ") ?? [];
  const former = [...started, ...known.split(" ")];
  const isIn = (words: readonly string[], one: string) => words.includes(history.digestOf(one));
  const present = grantsOf(stored);
  const isRevoked = (one: string): boolean =>
    !present.includes(one) &&
    (history.replacedIn(passwordSettingOf(line.name), one) ?? -1) >= previous.period;
  const isAdded = (one: string): boolean => !isIn(former, one) && !isRevoked(one);
  const listed = credentialsOf(line);
  const added = listed.filter(isAdded);
  const valid = listed.filter((one) => added.includes(one) || present.includes(one));
  const hasNew = added.some((one) => !present.includes(one));
  const isStateEdited = isAdded(stateOf(line));
  if (stored === undefined)
    return hasNew || (isStateEdited && listed.length === 0)
      ? withCredentials(line, valid)
      : undefined;
  // A line without any current password is an old one, which has never had the saved passwords.
  const isRemoved = (one: string): boolean =>
    !listed.includes(one) && isIn(valid.length > 0 ? former : started, one);
  const kept = credentialsOf(stored).filter((one) => !isRemoved(one));
  // With `nopass`, every password works already.
  const user = withCredentials(line, stored.nopass ? listed : added.length > 0 ? valid : kept);
  if (!stored.enabled && !hasNew && !isStateEdited) user.change("off");
  return user;
}
