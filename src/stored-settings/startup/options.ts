/**
 * Turns the options of a start into *offers*, one for each setting that is stored with the data, so
 * that passwords, users, parameters and thresholds can all follow the rule in `plan.ts`.
 * @module
 */

import { parseFile } from "../../state/acl/file.ts";
import type { Sha256, User } from "../../state/acl/user.ts";
import { defaultName } from "../../state/acl/user.ts";
import {
  credentialsOf,
  isRiskier,
  passwordSetting,
  userSetting,
  withCredentials,
} from "../grants.ts";
import type { UserDirectory } from "../users.ts";
import { hasRevokedGrant, isWithheld, lineOptions } from "./lines.ts";
import type { StartingNode, StoredParameter } from "./node.ts";

/** An ACL file, or the `user` lines of a configuration file. */
export interface UserFile {
  readonly setting: "aclfile" | "user";
  /** It has no syntax errors. One character per byte. */
  readonly text: string;
}

export const recordOf = ({ setting, text }: UserFile) => ({ text, isInline: setting === "user" });

/** The options that were given explicitly. An absent part is neither compared nor recorded. */
export interface StartupOptions {
  /** The SHA-256 of `requirepass`, in hexadecimal. */
  readonly password?: string | undefined;
  /** True if a `user default` line beside it has other passwords. */
  readonly passwordYields?: boolean;
  readonly file?: UserFile | undefined;
  /** By their names in `StartingNode.parameters`. */
  readonly parameters?: ReadonlyMap<string, string> | undefined;
  /** The value of `prefer-settings`. */
  readonly prefer?: "stored" | "startup" | undefined;
}

export interface Offer {
  /** The name of the setting in the `SettingHistory`. */
  readonly name: string;
  /** Names the option in messages, so it contains neither a value nor a user's name. */
  readonly label: string;
  readonly parameter?: StoredParameter;
  /** The digest of the option, or undefined if it was not given. */
  readonly option: string | undefined;
  /** The value that the option, or its absence, asks for. "" stands for a user's deletion. */
  wanted(): string;
  stored(): string;
  /** True if `wanted` has a grant that the stored value lacks, because it has been revoked. */
  isRevoked(): boolean;
  /** The command that stores `wanted`, with placeholders for secrets. Null if there is none. */
  readonly command: string | null;
}

/** @param yields - See `passwordYields`. The end of that state is an edit. */
export function passwordOffer(users: UserDirectory, password: string, yields: boolean): Offer {
  return {
    name: passwordSetting,
    label: passwordSetting,
    option: users.history.digestOf(yields ? `overridden ${password}` : password),
    wanted: () => password,
    stored: () => credentialsOf(users.storedDefault()).join(),
    isRevoked: () => isWithheld(users, users.storedDefault(), password),
    command: "CONFIG SET requirepass PASSWORD",
  };
}

/** The number of databases can only grow. */
export function wouldShrink(name: string, wanted: string, stored: string): boolean {
  return name === "databases" && Number(wanted) < Number(stored);
}

/** @param text - The option, if it was given. @throws CONFIG_INVALID. */
export function parameterOffer(
  users: UserDirectory,
  parameter: StoredParameter,
  text: string | undefined,
): Offer {
  const { name, defaultValue, normalized } = parameter;
  const stored = (): string => normalized(parameter.stored() ?? defaultValue);
  const wanted = text === undefined ? defaultValue : normalized(text);
  return {
    name,
    label: name,
    parameter,
    option: text === undefined ? undefined : users.history.digestOf(wanted),
    wanted: () => wanted,
    stored,
    isRevoked: () => isRiskier(name, wanted, stored()) && users.history.isRevoked([name, wanted]),
    command: wouldShrink(name, wanted, stored()) ? null : `CONFIG SET ${name} ${wanted || '""'}`,
  };
}

export function userOf(setting: string): string {
  return setting.slice(userSetting("").length);
}

export function storedUser(users: UserDirectory, name: string): User | undefined {
  return name === defaultName ? users.storedDefault() : users.get(name);
}

function storedRules(users: UserDirectory, name: string): string {
  return storedUser(users, name)?.toString() ?? "";
}

/** Beside `allchannels`, Redis refuses a line that lists channels. It must not get all of them. */
function readLine(sha256: Sha256, text: string, openChannels: boolean): User | undefined {
  const { users, errors } = parseFile("", text, { openChannels }, sha256);
  if (openChannels && errors.length > 0) return readLine(sha256, text, false);
  return users.values().next().value;
}

/** ACL LOAD cannot read `user` lines, and in a group it would read the leader's file instead. */
function commandFor({ isMember }: StartingNode, { setting }: UserFile): string {
  if (setting === "user" || isMember) return "ACL SETUSER NAME reset RULES";
  return "ACL LOAD, which applies all lines of the file";
}

export interface LineOffer extends Offer {
  /** The user that the line describes, with or without `acl-pubsub-default allchannels`. */
  readAs(openChannels: boolean): User;
}

/** One offer for each line. Beside `requirepass`, that of "default" needs no password. */
export function lineOffers(
  node: StartingNode,
  file: UserFile,
  how: { readonly openChannels: boolean; readonly hasPassword: boolean },
): LineOffer[] {
  const { users } = node;
  const { setting } = file;
  const options = lineOptions(users, file.text);
  const place = setting === "user" ? "directive" : "line";
  return file.text.split("\n").flatMap((text, n): LineOffer | [] => {
    const user = readLine(users.host.sha256, text, how.openChannels);
    if (user === undefined) return [];
    const { name } = user;
    const isBesidePassword = name === defaultName && how.hasPassword;
    const isOverridden = isBesidePassword && user.passwords.length === 0;
    // ACL LOAD would make such a password work, although it is usually an outdated one.
    const hasRivalPassword = isBesidePassword && !isOverridden;
    const note = hasRivalPassword ? ", which gives default a password beside requirepass" : "";
    const line = (): User =>
      isOverridden ? withCredentials(user, credentialsOf(users.storedDefault())) : user;
    return {
      name: userSetting(name),
      label: `${setting} (${place} ${n + 1}${note})`,
      option: options.get(userSetting(name)),
      wanted: () => String(line()),
      stored: () => storedRules(users, name),
      isRevoked: () => hasRevokedGrant(users, line(), storedUser(users, name)),
      command: hasRivalPassword ? null : commandFor(node, file),
      readAs: (openChannels) => readLine(users.host.sha256, text, openChannels) as User,
    };
  });
}

/** The offer for a user who has no line. */
export function omissionOffer(users: UserDirectory, { setting }: UserFile, name: string): Offer {
  return {
    name: userSetting(name),
    label: `${setting} (omits a user)`,
    option: undefined,
    wanted: () => "",
    stored: () => storedRules(users, name),
    isRevoked: () => false,
    command: "ACL DELUSER NAME",
  };
}
