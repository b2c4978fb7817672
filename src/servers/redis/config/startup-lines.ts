/**
 * Decides what an edited line of an ACL file changes. Hazard: the line may still contain a password
 * that a command has revoked, or belong to a user whom a command has disabled or deleted. An edit
 * to its permissions must not undo that, so only the credentials that were edited count as changes.
 * @module
 */
import type { UserDirectory } from "../../../state/acl/directory.ts";
import { passwordSettingOf, type Start, userSetting } from "../../../state/acl/setting-history.ts";
import type { User } from "../../../state/acl/user.ts";
import { parseFile } from "../acl-file.ts";

const anyPassword = "nopass";

/** The digests of a user's passwords, or `anyPassword`. */
export function credentialsOf(user: User | undefined): readonly string[] {
  return user?.nopass ? [anyPassword] : (user?.passwords ?? []);
}

export function withCredentials(user: User, credentials: readonly string[]): User {
  const changed = user.copy({ openChannels: false });
  changed.change("resetpass");
  for (const one of credentials) changed.change(one === anyPassword ? one : `#${one}`);
  return changed;
}

const stateOf = ({ enabled }: User): string => (enabled ? "on" : "off");

/**
 * The option of each line, by the name of its setting. It consists of words: a digest of all rules,
 * `on` or `off`, and a digest of each credential. Comments, spelling and `acl-pubsub-default` make
 * no difference.
 */
export function lineOptions({ history, host }: UserDirectory, text: string): Map<string, string> {
  const { users } = parseFile("", text, { openChannels: false }, host.sha256);
  const optionOf = (user: User): string => {
    const digests = credentialsOf(user).map((one) => history.digestOf(one));
    return [history.digestOf(user.toString()), stateOf(user), ...digests].join(" ");
  };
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
  const present = credentialsOf(stored);
  const listed = credentialsOf(line);
  const isRevoked = (one: string): boolean =>
    !present.includes(one) &&
    (history.replacedIn(passwordSettingOf(line.name), one) ?? -1) >= previous.period;
  const added = listed.filter((one) => !isIn(former, one) && !isRevoked(one));
  const valid = listed.filter((one) => added.includes(one) || present.includes(one));
  const hasNew = added.some((one) => !present.includes(one));
  const isStateEdited = !former.includes(stateOf(line));
  if (stored === undefined) {
    const isRevived = !isStateEdited || listed.length > 0;
    return hasNew || !isRevived ? withCredentials(line, valid) : undefined;
  }
  // A line without any current password is an old one, which has never had the saved passwords.
  const isRemoved = (one: string): boolean =>
    !listed.includes(one) && isIn(valid.length > 0 ? former : started, one);
  const kept = present.filter((one) => !isRemoved(one));
  const user = withCredentials(line, added.length > 0 ? valid : kept);
  if (!hasNew && !isStateEdited) user.change(stateOf(stored));
  return user;
}
