/**
 * Decides which startup options change the settings that are stored with the data, and changes
 * nothing. An option is an *edit* if it differs from what this node has last read from, or written
 * to, its files. Every edit applies, except that it brings back no grant (see `grants.ts`) that a
 * command or another node's file has revoked. The order of edits and commands is never needed.
 *
 * For example, the operator sets the password B by command, copies it into the file, and later sets
 * C. The next start finds the edit from A to B, but B is revoked, so C stays and B is reported.
 *
 * | A node without a record that | takes an option that differs from the stored value |
 * |---|---|
 * | has joined a group, or finds the files of other nodes recorded | for no edit |
 * | was restored or promoted | for a conflict, unless `prefer-settings` decides |
 * | is the first one | for an edit |
 * @module
 */
import { isAuditRule } from "../../state/acl/audit-rules.ts";
import { defaultName, User } from "../../state/acl/user.ts";
import { credentialsOf, loginGrant, passwordSetting, userSetting } from "../grants.ts";
import type { OptionRecord, OptionSet } from "../history.ts";
import {
  afterChannelsEdit,
  afterEdit,
  afterPasswordRemoval,
  hasLostPassword,
  isWithheld,
} from "./lines.ts";
import type { StartingNode, StoredParameter } from "./node.ts";
import {
  type LineOffer,
  lineOffers,
  type Offer,
  omissionOffer,
  parameterOffer,
  passwordOffer,
  type StartupOptions,
  storedUser,
  type UserFile,
  userOf,
  wouldShrink,
} from "./options.ts";

export interface Decision extends Offer {
  readonly set: OptionSet;
  readonly verdict: "stays" | "applies" | "conflict";
  /** The stored value on which the verdict is based. */
  readonly before: string;
  /** The value to store if the option applies. For a line, it may differ from `wanted`. */
  readonly after: string;
  /** See `OptionRecord.idle`. */
  readonly isIdle: boolean;
}

/** What the options are compared with, or else which side wins. */
type Base = OptionRecord | "stored" | "startup" | "ask";

/** The `acl-pubsub-default` of this node's configuration, and whether it has been edited. */
interface Channels {
  readonly isOpen: boolean;
  readonly isEdit: boolean;
}

const nothing: OptionRecord = { options: new Map() };

export function optionsOf(offers: readonly Offer[]): Map<string, string> {
  return new Map(
    offers.flatMap(({ name, option }) => (option === undefined ? [] : [[name, option]])),
  );
}

export class StartupPlan {
  private readonly node: StartingNode;
  private readonly options: StartupOptions;

  constructor(node: StartingNode, options: StartupOptions) {
    this.node = node;
    this.options = options;
  }

  private get users() {
    return this.node.users;
  }

  /** @throws CONFIG_INVALID. */
  decide(): Decision[] {
    const { password, file, parameters: given } = this.options;
    const parameters = given === undefined ? [] : this.ofParameters(given);
    const channels = this.channelsOf(parameters);
    const how = { openChannels: channels.isOpen, hasPassword: this.hasPassword };
    const lines = file === undefined ? [] : lineOffers(this.node, file, how);
    return [
      ...(password === undefined ? [] : [this.ofPassword(password, lines)]),
      ...(file === undefined ? [] : this.ofFile(file, lines, channels)),
      ...parameters,
    ];
  }

  /** True if `requirepass` takes precedence over the passwords in a line. */
  private get hasPassword(): boolean {
    return this.options.password !== undefined && !this.options.passwordYields;
  }

  /** A line means what the files beside it say, so that one node can take back its whole edit. */
  private channelsOf(parameters: readonly Decision[]): Channels {
    const { history } = this.users;
    const name = "acl-pubsub-default";
    const open = "allchannels";
    const decision = parameters.find((one) => one.name === name);
    const isOpen = decision?.wanted() === open;
    const record = this.node.isJoining ? null : history.record("parameters");
    if (record === null) return { isOpen, isEdit: false };
    const wasOpen = record.options.get(name) === history.digestOf(open);
    return { isOpen, isEdit: decision !== undefined && isOpen !== wasOpen };
  }

  /** Every start records its parameters, so a node with only that record has lacked the others. */
  private baseOf(set: OptionSet): Base {
    const { history } = this.users;
    if (this.node.isJoining) return "stored";
    const record = history.record(set);
    if (record !== null) return record;
    if (history.record("parameters") !== null) return nothing;
    if (history.isRestored) return this.options.prefer ?? "ask";
    const isOfOthers =
      set === "users" ? history.hasFile : this.node.isMember && history.hasRecord(set);
    return isOfOthers ? "stored" : nothing;
  }

  /**
   * @param edit - Returns the value after an edit, without what is withheld.
   * @param follow - Adds the effect of other options' edits to a value.
   */
  private judged(
    set: OptionSet,
    offer: Offer,
    base: Base,
    edit: () => string,
    follow = (value: string): string => value,
  ): Decision {
    const { name, option } = offer;
    const before = offer.stored();
    const isRecord = typeof base !== "string";
    const isEdit = isRecord ? option !== base.options.get(name) : base !== "stored";
    const after = follow(isEdit ? edit() : before);
    const verdict = after === before ? "stays" : base === "ask" ? "conflict" : "applies";
    const wasIdle = isRecord ? !isEdit && base.idle?.has(name) === true : this.node.isJoining;
    const isIdle = wasIdle && option !== undefined && after !== offer.wanted();
    return { ...offer, set, verdict, before, after, isIdle };
  }

  /** A configured password needs no edit to close a database, or to open a restored one. */
  private baseOfDefault(set: OptionSet): Base {
    const base = this.baseOf(set);
    const { enabled, nopass, passwords } = this.users.storedDefault();
    const isUnset = enabled && passwords.length === 0 && (nopass || typeof base === "string");
    return isUnset && !this.node.isJoining ? nothing : base;
  }

  /** True if only a command could make a password in the line of "default" work. */
  private isUselessLine(line: User | undefined): boolean {
    const { users } = this;
    const isUseless = (one: string): boolean =>
      isWithheld(users, users.storedDefault(), one) &&
      users.history.revokingFile(loginGrant(defaultName, one)) === null;
    return line?.passwords.every(isUseless) === true;
  }

  private ofPassword(password: string, lines: readonly LineOffer[]): Decision {
    const { passwordYields = false, file } = this.options;
    const line = lines.find(({ name }) => name === userSetting(defaultName))?.readAs(false);
    const offer = passwordOffer(this.users, password, passwordYields);
    const yields = passwordYields && !this.isUselessLine(line);
    const takesOver =
      file !== undefined && !this.node.isJoining && hasLostPassword(this.users, line);
    const base = yields ? "stored" : takesOver ? nothing : this.baseOfDefault("password");
    const edit = (): string => (offer.isRevoked() ? offer.stored() : password);
    return this.judged("password", offer, base, edit);
  }

  private ofFile(file: UserFile, lines: readonly LineOffer[], channels: Channels): Decision[] {
    const { users } = this;
    const { history } = users;
    const options = optionsOf(lines);
    const isKnown = history.record("users") === null && history.knowsFile(file.text);
    const base = isKnown ? "stored" : this.baseOf("users");
    const rules = new Set(users.all.filter(isAuditRule).map(({ name }) => name));
    const omissions = [...users.storedRules.keys()]
      .filter((name) => !rules.has(name) && name !== defaultName)
      .map((name) => omissionOffer(users, file, name))
      .filter(({ name }) => !options.has(name))
      .map((offer) => this.judged("users", offer, base, () => ""));
    return [...lines.map((line) => this.ofLine(line, base, channels)), ...omissions];
  }

  private ofLine(offer: LineOffer, ofFile: Base, channels: Channels): Decision {
    const { users } = this;
    const name = userOf(offer.name);
    const line = User.parse(name, offer.wanted()) as User;
    const closes = name === defaultName && line.passwords.length > 0;
    const base = closes && this.baseOfDefault("users") === nothing ? nothing : ofFile;
    const stored = storedUser(users, name);
    const digestOf = (text: string): string => users.history.digestOf(text);
    // A restored user's passwords count as the former line, so that the new line replaces them.
    const former = new Set(
      typeof base === "string"
        ? credentialsOf(stored).map(digestOf)
        : base.options.get(offer.name)?.split(" "),
    );
    const addsNone = this.hasPassword && name === defaultName;
    // A password that `requirepass` still gives is not the line's to remove.
    const wasListed = (one: string): boolean =>
      former.has(digestOf(one)) && !(addsNone && one === this.options.password);
    const edit = { wasListed, addsNone };
    const removed = closes ? this.removedPassword : undefined;
    const follow = (rules: string): string => {
      if (rules === "" || !(channels.isEdit || removed)) return rules;
      let user = User.parse(name, rules) as User;
      if (channels.isEdit)
        user = afterChannelsEdit(users, offer.readAs(!channels.isOpen), line, user);
      return String(removed ? afterPasswordRemoval(users, removed, line, user) : user);
    };
    const edited = (): string => String(afterEdit(users, line, stored, edit) ?? "");
    return this.judged("users", offer, base, edited, follow);
  }

  /** The digest of a `requirepass` that has hidden the passwords in the ACL file, and is gone. */
  private get removedPassword(): string | undefined {
    const { password, file } = this.options;
    const isGone = password === undefined && file?.setting === "aclfile" && !this.node.isJoining;
    return isGone ? this.users.history.record("password")?.options.get(passwordSetting) : undefined;
  }

  private ofParameters(given: ReadonlyMap<string, string>): Decision[] {
    const { history } = this.users;
    const recorded = this.baseOf("parameters");
    return this.node.parameters.map((parameter): Decision => {
      const offer = parameterOffer(this.users, parameter, given.get(parameter.name));
      const { name, option } = offer;
      const wanted = offer.wanted();
      const stored = offer.stored();
      const base = history.hasParameters
        ? recorded
        : this.baseOfOldData(parameter, offer, recorded);
      // The removal of an option that has never had an effect has none either.
      const isIdle = typeof base === "string" ? history.hasParameters : base.idle?.has(name);
      const wasInEffect =
        typeof base !== "string" && base.options.get(name) === history.digestOf(stored);
      const stays =
        (option === undefined && isIdle && !wasInEffect) ||
        wouldShrink(name, wanted, stored) ||
        offer.isRevoked();
      return this.judged("parameters", offer, base, () => (stays ? stored : wanted));
    });
  }

  /**
   * Keeps the value that was in effect in data without a history of settings. In such data, the
   * stored values apply only to members of a cluster, and not to a single node.
   */
  private baseOfOldData(parameter: StoredParameter, { option, stored }: Offer, base: Base): Base {
    const { isMember, isJoining } = this.node;
    if (isJoining) return "stored";
    const isUnset = parameter.isThreshold
      ? stored() === parameter.defaultValue
      : parameter.stored() === undefined || (!isMember && base === nothing);
    if (isUnset) return "startup";
    return base === nothing || option === undefined ? "stored" : base;
  }
}
