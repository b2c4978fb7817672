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
import { isAuditRule } from "../../../state/acl/audit-rules.ts";
import { defaultName } from "../../../state/acl/directory.ts";
import {
  grantsOf,
  type OptionSet,
  type Start,
  startOf,
} from "../../../state/acl/setting-history.ts";
import { User } from "../../../state/acl/user.ts";
import type { Engine } from "../engine-api.ts";
import { defaultOf, groupNames } from "./group.ts";
import { afterEdit } from "./startup-lines.ts";
import {
  lineOffers,
  type Offer,
  omissionOffer,
  parameterOffers,
  passwordOffer,
  type StartupOptions,
  storedUser,
  type UserFile,
  userOf,
} from "./startup-options.ts";
import { type FirstStart, type Verdict, verdictOf } from "./startup-rule.ts";

export interface StartingNode {
  readonly engine: Engine;
  readonly isJoining: boolean;
  readonly cluster: { readonly leads: boolean } | null;
}

export interface Decision extends Offer {
  readonly set: OptionSet;
  readonly verdict: Verdict;
  /** True if the option is a change, even if it happens to ask for the stored value. */
  readonly isEdit: boolean;
  /** The stored value on which the verdict is based. */
  readonly before: string;
  /** The value to store if the option applies. For a line, it may differ from `wanted`. */
  readonly after: string;
  /** True for a parameter that applies only because no leader has stored its parameters yet. */
  readonly fillsGap?: boolean;
}

export function optionsOf(offers: readonly Offer[]): Map<string, string> {
  return new Map(
    offers.flatMap(({ name, option }) => (option === undefined ? [] : [[name, option]])),
  );
}

export class StartupPlan {
  private readonly node: StartingNode;
  private readonly options: StartupOptions;
  /** See `SettingHistory.latestOptions`. The names of all sets are distinct. */
  private readonly latest: Start["options"];

  constructor(node: StartingNode, options: StartupOptions) {
    this.node = node;
    this.options = options;
    const sets = ["password", "users", "parameters"] as const;
    this.latest = new Map(sets.flatMap((set) => [...this.users.history.latestOptions(set)]));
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

  /**
   * Every start records its parameters, so a node with that record has lacked the other parts.
   * After a restore, that start may only have inspected the data, so it counts only for a part
   * that cannot be outdated.
   * @param isNew - True if the database has never had that part.
   */
  private previousStart(set: OptionSet, isNew = false): Start | null {
    const { history } = this.users;
    const mayPredateRestore = history.isRestored && !isNew;
    if (this.node.isJoining) return null;
    const hasStarted = history.previousStart("parameters") !== null && !mayPredateRestore;
    return history.previousStart(set) ?? (hasStarted ? startOf(0) : null);
  }

  private firstStart(otherwise: FirstStart): FirstStart {
    if (this.node.isJoining) return "stored";
    return this.options.prefer ?? (this.users.history.isRestored ? "refuse" : otherwise);
  }

  /** @param verdict - It holds unless the option asks for the stored value. */
  private decided(set: OptionSet, offer: Offer, verdict: Verdict): Decision {
    const after = offer.wanted();
    const before = offer.stored();
    const isEdit = verdict === "applies";
    return { ...offer, set, before, after, isEdit, verdict: after === before ? "agrees" : verdict };
  }

  /** The options of a setting that are no edit, apart from the previous one. */
  private knownOf(name: string, previous: Start | FirstStart): string {
    const own = typeof previous === "string" ? undefined : previous.known.get(name);
    return [own ?? [], this.latest.get(name) ?? []].flat().join(" ");
  }

  private judged(set: OptionSet, offer: Offer, previous: Start | FirstStart): Decision {
    const { name, option } = offer;
    const replacedIn = this.users.history.replacedIn(name, offer.wanted());
    const known = this.knownOf(name, previous);
    return this.decided(set, offer, verdictOf({ name, option, known, replacedIn }, previous));
  }

  private ofPassword(password: string): Decision {
    const { users } = this;
    const offer = passwordOffer(users, password);
    const isNew = users.history.replacedIn(offer.name, password) === null;
    const isUnset = !users.rows.has(defaultName) || (isNew && users.storedDefault().nopass);
    const first = isUnset && !this.node.isJoining ? "startup" : this.firstStart("unless-replaced");
    return this.judged("password", offer, this.previousStart("password", isNew) ?? first);
  }

  private ofFile(file: UserFile, openChannels: boolean): Decision[] {
    const { users, node } = this;
    const { history } = users;
    const hasPassword = this.options.password !== undefined;
    const lines = lineOffers(users, file, { openChannels, hasPassword });
    const options = optionsOf(lines);
    const recorded = this.previousStart("users", !history.hasFile);
    const previous = history.knowsFile(file.text)
      ? this.ofKnownFile(options, recorded ?? startOf(0))
      : recorded;
    const rules = users.all.filter(isAuditRule).map(({ name }) => name);
    const unlisted = [...users.storedRules.keys()]
      .filter((name) => !rules.includes(name))
      .map((name) => omissionOffer(users, file, name))
      .filter(({ name }) => !options.has(name) && userOf(name) !== defaultName);
    if (previous !== null) {
      const omissions = this.ofOmissions(unlisted, options, previous);
      return [...lines.map((line) => this.ofLine(line, previous)), ...omissions];
    }
    const isUnset = !history.hasFile && !history.isRestored && !node.isJoining;
    // An operator may have created an empty file for ACL SAVE.
    const listsAll = !isUnset && (history.hasFile || lines.length > 0);
    const first = isUnset ? "unless-replaced" : this.firstStart("stored");
    return [...lines, ...(listsAll ? unlisted : [])].map((one) => this.judged("users", one, first));
  }

  /**
   * A file that the group already knows has no edits, even if this node has no record of it. The
   * exception is a line of this node that is still the latest one, because the node that read the
   * file first has never had that line. @returns the start to compare the file with.
   */
  private ofKnownFile(options: Start["options"], recorded: Start): Start {
    const isLatest = ([name, option]: [string, string]) => this.latest.get(name) === option;
    const unnoticed = [...recorded.options, ...recorded.known].filter(isLatest);
    return { ...recorded, options: new Map([...options, ...unnoticed]), known: new Map() };
  }

  private ofLine(line: Offer, previous: Start): Decision {
    const decision = this.judged("users", line, previous);
    if (decision.verdict !== "applies") return decision;
    const name = userOf(line.name);
    const wanted = User.parse(name, decision.after) as User;
    const known = this.knownOf(line.name, previous);
    const stored = storedUser(this.users, name);
    const edited = afterEdit(this.users, wanted, stored, previous, known);
    const after = edited?.toString() ?? "";
    // Only a node that has read the latest line can tell whether a revoked grant was put back. The
    // edit stays open for that node, unless a second reading could repeat a grant.
    const own = previous.known.get(line.name) ?? previous.options.get(line.name);
    const isEdit =
      own === this.latest.get(line.name) ||
      after === decision.after ||
      grantsOf(edited).some((grant) => !grantsOf(stored).includes(grant));
    const verdict = after === decision.before ? "overruled" : "applies";
    return { ...decision, after, isEdit, verdict };
  }

  /** A user is deleted only if it has had a line. @param options - Those of the present lines. */
  private ofOmissions(unlisted: readonly Offer[], options: Start["options"], previous: Start) {
    // The file of the previous start has been put back after an ACL SAVE.
    const isUnchanged =
      options.size === previous.options.size &&
      [...options].every(([name, option]) => previous.options.get(name) === option);
    const former = { ...previous, options: new Map([...previous.options, ...previous.known]) };
    return unlisted.flatMap((offer): Decision[] => {
      const hadLine = former.options.has(offer.name);
      if (hadLine && !isUnchanged) return [this.judged("users", offer, former)];
      const isReported = hadLine || previous.overruled.has(offer.name);
      return isReported ? [this.decided("users", offer, "overruled")] : [];
    });
  }

  private ofParameters(given: ReadonlyMap<string, string>): Decision[] {
    const previous = this.previousStart("parameters");
    const { history } = this.users;
    // A single node without a record is `serve` on the library's database, or the reverse.
    const knowsAll = history.hasParameters && this.node.cluster === null;
    const first = this.firstStart(knowsAll ? "unless-replaced" : "stored");
    return parameterOffers(this.node, given).map((offer): Decision => {
      const { name, option } = offer;
      // Such a value is never lowered, so there is nothing to decide.
      if (name === "databases" && Number(offer.wanted()) < Number(offer.stored()))
        return this.decided("parameters", offer, option === undefined ? "agrees" : "overruled");
      if (previous === null && this.isGap(offer))
        return { ...this.decided("parameters", offer, "applies"), fillsGap: true };
      // The removal of an option that has never had an effect has none either.
      if (option === undefined && (previous === null || previous.overruled.has(name)))
        return this.decided("parameters", offer, "agrees");
      return this.judged("parameters", offer, previous ?? first);
    });
  }

  /** True if the database has no value, so that 1.0.0-rc.4 would have used the node's option. */
  private isGap({ name, stored }: Offer): boolean {
    const { history } = this.users;
    const { cluster, isJoining } = this.node;
    if (history.hasParameters) return false;
    if (!groupNames.includes(name))
      return cluster?.leads !== false && !isJoining && stored() === defaultOf(this.node, name);
    // A single node of that version ignored the rows that it had from a cluster.
    const wasIgnored = cluster === null && !history.isRestored;
    return wasIgnored || this.users.storedParameter(name) === undefined;
  }
}
