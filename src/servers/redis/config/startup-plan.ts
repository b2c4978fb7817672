/**
 * Applies the rule of `startup-rule.ts` to all options of a start, and changes nothing. Most of
 * this module concerns a node without a previous start:
 *
 * | The node | An option that differs from the stored value |
 * |---|---|
 * | has joined a group | is overruled |
 * | was restored or promoted | stops the start, unless `prefer-settings` decides |
 * | is new, or was upgraded from 1.0.0-rc.4 | applies if the database cannot have replaced it |
 *
 * In each case, an option still applies if the database has never stored that kind of setting.
 * @module
 */
import { defaultName } from "../../../state/acl/directory.ts";
import type { OptionSet, Start } from "../../../state/acl/setting-history.ts";
import type { Engine } from "../engine-api.ts";
import { defaultOf, groupNames } from "./group.ts";
import {
  hasSamePasswords,
  lineOffers,
  type Offer,
  omissionOffer,
  parameterOffers,
  passwordOffer,
  type StartupOptions,
  type UserFile,
  userOf,
} from "./startup-options.ts";
import { type FirstStart, type Verdict, verdictOf } from "./startup-rule.ts";

export interface StartingNode {
  readonly engine: Engine;
  readonly isJoining: boolean;
}

export interface Decision extends Offer {
  readonly set: OptionSet;
  readonly verdict: Verdict;
  /** The stored value on which the verdict is based. */
  readonly before: string;
  /** True for a parameter that applies only because no leader has stored its parameters yet. */
  readonly fillsGap?: boolean;
  /** True for a line whose passwords were not edited, so that its user keeps the stored ones. */
  readonly keepsPasswords?: boolean;
}

const withoutOptions: Start = { period: 0, options: new Map() };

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
    return this.node.engine.users;
  }

  /** @throws CONFIG_INVALID. */
  decide(): Decision[] {
    const { password, file, parameters: given } = this.options;
    const parameters = given === undefined ? [] : this.ofParameters(given);
    const edited = parameters.find(({ name }) => name === "acl-pubsub-default");
    const channels = edited?.verdict === "applies" ? edited.wanted() : edited?.before;
    return [
      ...(password === undefined ? [] : [this.ofPassword(password)]),
      ...(file === undefined ? [] : this.ofFile(file, channels === "allchannels")),
      ...parameters,
    ];
  }

  /** Every start records its parameters, so a node with that record has lacked the other parts. */
  private previousStart(set: OptionSet): Start | null {
    const { history } = this.users;
    if (this.node.isJoining) return null;
    const hasStarted = history.previousStart("parameters") !== null;
    return history.previousStart(set) ?? (hasStarted ? withoutOptions : null);
  }

  private firstStart(otherwise: FirstStart): FirstStart {
    if (this.node.isJoining) return "stored";
    return this.options.prefer ?? (this.users.history.isRestored ? "refuse" : otherwise);
  }

  private judged(set: OptionSet, offer: Offer, previous: Start | FirstStart): Decision {
    const { name, option } = offer;
    const wanted = offer.wanted();
    const before = offer.stored();
    if (wanted === before) return { ...offer, set, before, verdict: "agrees" };
    const replacedIn = this.users.history.replacedIn(name, wanted);
    return { ...offer, set, before, verdict: verdictOf({ name, option, replacedIn }, previous) };
  }

  private ofPassword(password: string): Decision {
    const isUnset = !this.users.rows.has(defaultName) && !this.node.isJoining;
    const first = isUnset ? "startup" : this.firstStart("unless-replaced");
    const offer = passwordOffer(this.users, password);
    return this.judged("password", offer, this.previousStart("password") ?? first);
  }

  private ofFile(file: UserFile, openChannels: boolean): Decision[] {
    const { users, node } = this;
    const { history } = users;
    const hasPassword = this.options.password !== undefined;
    const lines = lineOffers(users, file, { openChannels, hasPassword });
    const options = optionsOf(lines);
    // A file that the group already knows has no edits, even if this node has no record of it.
    const previous = history.knowsFile(file.text)
      ? { period: 0, options }
      : this.previousStart("users");
    const isUnset = !history.hasFile && !history.isRestored && !node.isJoining;
    // An operator may have created an empty file for ACL SAVE.
    const listsAll = !isUnset && (history.hasFile || lines.length > 0);
    const former = previous === null ? [] : [...previous.options.keys()].map(userOf);
    const listed = new Set([defaultName, ...lines.map(({ name }) => userOf(name))]);
    const omissions = (previous === null && listsAll ? [...users.storedRules.keys()] : former)
      .filter((name) => !listed.has(name))
      .map((name) => omissionOffer(users, file, name));
    const first = isUnset ? "unless-replaced" : this.firstStart("stored");
    return [...lines, ...omissions].map((offer) => ({
      ...this.judged("users", offer, previous ?? first),
      keepsPasswords: hasSamePasswords(previous?.options.get(offer.name), offer.option),
    }));
  }

  private ofParameters(given: ReadonlyMap<string, string>): Decision[] {
    const previous = this.previousStart("parameters");
    const { history } = this.users;
    // A single node without a record is `serve` on the library's database, or the reverse.
    const first = this.firstStart(history.node.isMember ? "stored" : "unless-replaced");
    return parameterOffers(this.node, given).map((offer): Decision => {
      const { name, option } = offer;
      // Such a value is never lowered, so there is nothing to decide.
      if (name === "databases" && Number(offer.wanted()) < Number(offer.stored()))
        return this.judged("parameters", offer, { period: 0, options: optionsOf([offer]) });
      if (previous !== null) return this.judged("parameters", offer, previous);
      if (this.isGap(offer))
        return { ...this.judged("parameters", offer, "startup"), fillsGap: true };
      if (option === undefined) return this.judged("parameters", offer, withoutOptions);
      // 1.0.0-rc.4 has stored this value without a history.
      const isUnknown = !history.hasParameters && first === "unless-replaced";
      return this.judged("parameters", offer, isUnknown ? "stored" : first);
    });
  }

  /** True if the node's own option was in effect, because the database had no value. */
  private isGap({ name, stored }: Offer): boolean {
    const { history } = this.users;
    if (history.hasParameters) return false;
    if (!groupNames.includes(name)) return stored() === defaultOf(this.node, name);
    // A single node of 1.0.0-rc.4 ignored the rows that it had from a cluster.
    const wasIgnored = !history.node.isMember && !history.isRestored;
    return wasIgnored || this.users.storedParameter(name) === undefined;
  }
}
