/**
 * Stores the startup options that are the latest change of their setting, and records the start.
 * `serve` and the library both use it.
 *
 * Hazard: the node may be unable to write at that moment, so it retries in the background.
 *
 * - Until then, an edited password or parameter applies only to this node, and an edited user's
 *   line makes the node refuse all logins.
 * - An edit is dropped if its setting changes in the meantime, because that change is later.
 * - A start is recorded only together with its edits, or after them, so a crash loses none.
 * - In a database that has no stored parameters yet, the leader's options are in effect. So the
 *   other nodes record theirs only once that node has stored its own, after its upgrade.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Scheduler } from "../../../base/ports.ts";
import { retry } from "../../../base/retry.ts";
import { withTimeout } from "../../../base/timeout.ts";
import type { ClusterMembership } from "../../../replica/api/peer-api.ts";
import { shareSettingsCall } from "../../../replica/shared/shared-settings.ts";
import {
  defaultName,
  type SharedUsers,
  type Update,
  type UserChange,
} from "../../../state/acl/directory.ts";
import {
  type OptionSet,
  passwordSetting,
  type SettingValue,
  startOf,
} from "../../../state/acl/setting-history.ts";
import { User } from "../../../state/acl/user.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import { bulkLimitName, defaultOf, groupNames } from "./group.ts";
import { type StartupOptions, userOf } from "./startup-options.ts";
import { type Decision, optionsOf, type StartingNode, StartupPlan } from "./startup-plan.ts";

const retryMs = 200;
/** A start waits this long. Later attempts run in the background. */
const waitMsMax = 5000;
/** After this time, a leader stores its own parameters instead of those of the former leader. */
const upgradeMsMax = 3_600_000;
const labelsMax = 20;
const revokedMax = 16;

interface StartupNode extends StartingNode {
  readonly cluster: Pick<ClusterMembership, "leads" | "leader" | "changeUsers" | "peers"> | null;
}

export interface StartupHooks {
  readonly scheduler: Scheduler;
  /** Ends the retries. */
  readonly signal?: AbortSignal;
  /** Called after each write with edits. @param changes - Those that the file's lines have made. */
  stored?(labels: readonly string[], changes: readonly UserChange[]): void;
  /** Called once the start is recorded, or waits only for a leader of an older version. */
  recorded?(): void;
  /** Called if the start continues although edits could not be stored. */
  failing(labels: readonly string[], error: unknown): void;
  /** Reads the parameters that the leader reports, which are those that can evict keys. */
  leaderParameters?(): Promise<ReadonlyMap<string, string>>;
}

function labelsOf(decisions: readonly Decision[]): string[] {
  const labels = [...new Set(decisions.map(({ label }) => label))];
  const more = labels.length - labelsMax;
  return more > 0 ? [...labels.slice(0, labelsMax), `${more} more`] : labels;
}

/** Changes nothing. @throws RESTORE_SETTINGS_DIFFER, CONFIG_INVALID. */
export function decideStart(node: StartingNode, options: StartupOptions): Decision[] {
  const decisions = new StartupPlan(node, options).decide();
  const conflicts = decisions.filter(({ verdict }) => verdict === "conflict");
  if (conflicts.length === 0) return decisions;
  throw new StrongroomError("RESTORE_SETTINGS_DIFFER", labelsOf(conflicts).join(", "));
}

export class StartupSettings {
  private readonly node: StartupNode;
  private readonly options: StartupOptions;
  private readonly hooks: StartupHooks;
  private readonly decisions: readonly Decision[];
  /** The edits that are not stored yet, each with a function that ends its local effect. */
  private readonly edits = new Map<Decision, () => void>();
  /** The options as the configuration has them now. */
  private current: readonly Decision[];
  /** Resolves when the start need not wait any longer. */
  private readonly ready = Promise.withResolvers<void>();
  private failure: unknown = null;
  private isUpgradeOverdue = false;

  /** The users must be known. @throws RESTORE_SETTINGS_DIFFER, CONFIG_INVALID. */
  constructor(node: StartupNode, options: StartupOptions, hooks: StartupHooks) {
    this.node = node;
    this.options = options;
    this.hooks = hooks;
    this.decisions = decideStart(node, options);
    this.current = this.decisions;
  }

  private get users() {
    return this.node.engine.users;
  }

  /** The options that differ from the values in effect, as labels and as names of settings. */
  get overruled(): { labels: string[]; names: string[] } {
    const pending = new Set([...this.edits.keys()].map(({ name }) => name));
    // An edit that was made after the start waits for the next one.
    const isDue = ({ verdict, stored, before }: Decision): boolean =>
      this.current !== this.decisions && verdict === "applies" && stored() === before;
    const found = this.current
      .filter((one) => !isDue(one))
      .filter(({ option, verdict }) => option !== undefined || verdict === "overruled")
      .filter(({ name, wanted, stored }) => !pending.has(name) && wanted() !== stored());
    return { labels: labelsOf(found), names: found.map(({ name }) => name) };
  }

  /** Tells `overruled` what the configuration contains now. It changes no setting. */
  reread(options: StartupOptions): void {
    this.current = new StartupPlan(this.node, options).decide();
  }

  /** True if the node is joining, and the group has never had its password. */
  get hasForeignPassword(): boolean {
    const { password } = this.options;
    if (!this.node.isJoining || password === undefined) return false;
    const { users } = this;
    return !users.default.passwords.includes(password) && !users.history.listsPassword(password);
  }

  /** Puts the edits into effect. Resolves when they are stored, or after a few seconds. */
  async apply(): Promise<void> {
    const edits = this.decisions.filter(({ verdict }) => verdict === "applies");
    const unlock = edits.some(({ set }) => set === "users") ? this.users.lock() : () => {};
    for (const edit of edits) this.edits.set(edit, this.anticipate(edit));
    // Only the signal ends the retries with an error, and the next start then repeats the work.
    this.store(unlock).then(this.ready.resolve, this.ready.resolve);
    await withTimeout(this.hooks.scheduler, waitMsMax, this.ready.promise);
    const waiting = [...this.edits.keys()].filter(
      ({ fillsGap }) => !fillsGap || !this.awaitsLeader,
    );
    if (waiting.length > 0) this.hooks.failing(labelsOf(waiting), this.failure);
  }

  private async store(unlock: () => void): Promise<void> {
    await this.repeat(() => this.storeUsers());
    unlock();
    if (this.options.parameters === undefined) return;
    await this.repeat(() => this.noteLeader());
    const { awaitsLeader } = this;
    if (!awaitsLeader) await this.repeat(() => this.storeParameters());
    await this.repeat(async () => this.hooks.recorded?.());
    this.ready.resolve();
    if (!awaitsLeader) return;
    const storing = this.repeat(() => this.storeParameters());
    await withTimeout(this.hooks.scheduler, upgradeMsMax, storing);
    this.isUpgradeOverdue = true;
    await storing;
  }

  private anticipate({ set, name, after }: Decision): () => void {
    if (groupNames.includes(name)) return this.users.anticipate(new Map([[name, after]]));
    // This ends with the next change of the user "default".
    if (set === "password") this.users.require(Buffer.from(after, "hex"));
    return () => {};
  }

  private repeat(attempt: () => Promise<void>): Promise<void> {
    const onRetry = (error: Error): void => {
      this.failure = error;
      if (this.edits.size === 0 && !this.awaitsLeader) this.ready.resolve();
    };
    const { signal } = this.hooks;
    const policy = { backoff: retryMs, retryIf: () => true, onRetry, ...(signal && { signal }) };
    return retry(this.hooks, policy, attempt);
  }

  private drop(edits: readonly Decision[]): void {
    for (const edit of edits) {
      this.edits.get(edit)?.();
      this.edits.delete(edit);
    }
  }

  /** Drops the edits whose setting has been changed since the start. */
  private dropSuperseded(): void {
    const { users, node } = this;
    const isFilled = (name: string): boolean =>
      users.history.hasParameters ||
      (node.cluster !== null && users.storedParameter(name) !== undefined);
    const isLate = ({ name, stored, before, fillsGap }: Decision): boolean =>
      stored() !== before || (fillsGap === true && isFilled(name));
    this.drop([...this.edits.keys()].filter(isLate));
  }

  /** The edits in these sets that are still to be stored. */
  private pending(...sets: OptionSet[]): Decision[] {
    this.dropSuperseded();
    return [...this.edits.keys()].filter(({ set }) => sets.includes(set));
  }

  /** A follower writes through the leader, and then reads the leader's rows. */
  private update(plan: () => Update): Promise<UserChange[]> {
    const { cluster } = this.node;
    if (cluster?.leads !== false) return this.users.update(plan);
    const write: SharedUsers["change"] = async (changes) => {
      const isChanged = await cluster.changeUsers(changes);
      await this.node.engine.userBarrier.pass("brief");
      return isChanged;
    };
    return this.users.update(plan, write);
  }

  /** @param newest - The ACL file, if it becomes the group's newest one. */
  private recording(set: OptionSet, period: number, newest?: string): RowChange[] {
    const { history } = this.users;
    const decisions = this.decisions.filter((one) => one.set === set);
    const options = optionsOf(decisions);
    const previous = this.node.isJoining ? null : history.previousStart(set);
    const wasInEffect = ({ name, option }: Decision): boolean =>
      option !== undefined &&
      option === previous?.options.get(name) &&
      !previous.overruled.has(name);
    const overruled = decisions.filter((one) => one.verdict === "overruled" && !wasInEffect(one));
    const start = {
      ...startOf(period, options),
      overruled: new Set(overruled.map(({ name }) => name)),
      ...(set === "password" && { known: this.revokedOptions(decisions[0]) }),
    };
    const latest = new Map(history.latestOptions(set));
    // After an upgrade or a restore, the lines of the newest file have been read but not recorded.
    const text = set === "users" ? this.options.file?.text : undefined;
    if (latest.size === 0 && text !== undefined && (text === newest || history.isNewestFile(text)))
      for (const [name, option] of options) latest.set(name, option);
    for (const [name, former] of previous ? [...previous.options, ...previous.known] : [])
      if (latest.get(name) === former && options.get(name) !== former) latest.delete(name);
    for (const { name, option } of decisions.filter(({ isEdit }) => isEdit)) {
      if (option === undefined) latest.delete(name);
      else latest.set(name, option);
    }
    return [...history.recording(set, start), ...history.recordingLatest(set, latest, newest)];
  }

  /**
   * Remembers the password options that were outdated when another one replaced them. That one may
   * be a flag for a single start, after which the return to the file is no rollback.
   */
  private revokedOptions({ name, option, verdict, before }: Decision): ReadonlyMap<string, string> {
    const { history } = this.users;
    const { options, known } = history.previousStart("password") ?? startOf(0);
    const valid = before.split(",").map((digest) => history.digestOf(digest));
    const former = verdict === "applies" ? [options, history.latestOptions("password")] : [];
    const revoked = [known, ...former]
      .flatMap((one) => one.get(name)?.split(" ") ?? [])
      .filter((one) => !valid.includes(one) && (one !== option || verdict === "overruled"));
    const kept = [...new Set(revoked)].slice(-revokedMax);
    return new Map(kept.length > 0 ? [[name, kept.join(" ")]] : []);
  }

  private async storeUsers(): Promise<void> {
    if (this.options.password === undefined && this.options.file === undefined) return;
    let edits: Decision[] = [];
    const changes = await this.update(() => {
      edits = this.pending("password", "users");
      return this.planUsers(edits);
    });
    this.drop(edits);
    const ofLines = edits.some(({ set }) => set === "users") ? changes : [];
    if (edits.length > 0) this.hooks.stored?.(labelsOf(edits), ofLines);
  }

  private planUsers(edits: readonly Decision[]): Update {
    const { password, file } = this.options;
    const { history } = this.users;
    const lines = edits.filter(({ set }) => set === "users");
    const users = new Map<string, User | null>();
    for (const { name, after } of lines)
      users.set(userOf(name), after === "" ? null : User.parse(userOf(name), after));
    // A node that is late with an earlier file must not delete these users again.
    const replaced = lines
      .filter(({ before }) => before === "")
      .map(({ name }): SettingValue => [name, ""]);
    if (edits.some(({ set }) => set === "password")) {
      const user = users.get(defaultName) ?? this.users.storedDefault();
      for (const rule of ["resetpass", `#${password}`]) user.change(rule);
      users.set(defaultName, user);
    } else if (password !== undefined && this.wouldRevive(password))
      replaced.push([passwordSetting, password]);
    const { period, changes: rows } = history.nextPeriod(edits.length + replaced.length > 0);
    if (password !== undefined) rows.push(...this.recording("password", period));
    if (file !== undefined) {
      const isNewest = this.isNewest(file.text, lines.length > 0);
      rows.push(...history.recordingFile(file.text, isNewest));
      rows.push(...this.recording("users", period, isNewest ? file.text : undefined));
    }
    return { users, replaced, rows };
  }

  /** True if 1.0.0-rc.4 would store this overruled password after a downgrade. */
  private wouldRevive(password: string): boolean {
    const isStored = this.users.storedDefault().passwords.includes(password);
    return !isStored && !this.hasForeignPassword && !this.users.history.listsPassword(password);
  }

  /** True for a file that is new to the group, unless another node may find an edit in it. */
  private isNewest(text: string, isApplied: boolean): boolean {
    const { history } = this.users;
    if (this.node.isJoining || history.knowsFile(text)) return false;
    if (!isApplied && history.needsNewestFile) return false;
    const latest = history.latestOptions("users");
    const isOpen = ({ set, name, option, verdict, isEdit }: Decision): boolean =>
      set === "users" && verdict !== "agrees" && !isEdit && option !== latest.get(name);
    return history.previousStart("users") === null || !this.decisions.some(isOpen);
  }

  /** True while it is another node's turn to store its parameters. */
  private get awaitsLeader(): boolean {
    const { cluster } = this.node;
    const { hasParameters, formerLeader, node } = this.users.history;
    if (cluster === null || hasParameters || formerLeader === node.id) return false;
    return !cluster.leads || (formerLeader !== undefined && !this.isUpgradeOverdue);
  }

  /**
   * A leader of 1.0.0-rc.4 does not store its options, so this notes which node it is. If this node
   * has other limits, it also stores the leader's, because it would evict keys when it takes over.
   */
  private async noteLeader(): Promise<void> {
    const { cluster } = this.node;
    if (!this.awaitsLeader || cluster?.leads !== false) return;
    const leader = cluster.leader?.nodeId;
    if (leader === undefined) throw new StrongroomError("CLUSTER_NO_LEADER");
    const ofLeader = [...((await this.hooks.leaderParameters?.()) ?? [])];
    await this.node.engine.userBarrier.pass("brief");
    const differs = ([name, value]: SettingValue): boolean =>
      this.users.storedParameter(name) === undefined &&
      value !== (this.users.parameter(name) ?? defaultOf(this.node, name));
    await this.update(() => {
      if (!this.awaitsLeader) return {};
      const rows = this.users.history.expectingParameters(leader);
      return { parameters: new Map(ofLeader.filter(differs)), rows };
    });
    this.dropSuperseded();
  }

  private async storeParameters(): Promise<void> {
    const all = this.pending("parameters");
    if (this.awaitsLeader) throw new StrongroomError("PEER_BEHIND", "it has not been upgraded yet");
    const thresholds = all.filter(({ name }) => !groupNames.includes(name));
    if (thresholds.length > 0) await this.share(thresholds);
    this.drop(thresholds);
    const replaced = thresholds
      .filter(({ name, before }) => before !== defaultOf(this.node, name))
      .map(({ name, before }): SettingValue => [name, before]);
    let edits: Decision[] = [];
    await this.update(() => {
      edits = this.pending("parameters");
      return this.planParameters(edits, replaced);
    });
    this.drop(edits);
    const labels = labelsOf([...edits, ...thresholds]);
    if (labels.length > 0) this.hooks.stored?.(labels, []);
  }

  private share(thresholds: readonly Decision[]): Promise<void> {
    const { cluster, engine } = this.node;
    const values = thresholds.map(({ name, after }): SettingValue => [name, after]);
    if (cluster?.leads !== false) return engine.sharedSettings.set(new Map(values));
    return cluster.peers.atLeader(shareSettingsCall, values, { waitMs: 0 });
  }

  private planParameters(edits: readonly Decision[], replaced: readonly SettingValue[]): Update {
    const { history } = this.users;
    // The default of that limit differs between machines, so it must not be stored.
    const stored = ({ name, option, after }: Decision): string | null =>
      name === bulkLimitName && option === undefined ? null : after;
    const parameters = new Map(edits.map((edit) => [edit.name, stored(edit)]));
    const { period, changes } = history.nextPeriod(edits.length + replaced.length > 0);
    // If restored data is first inspected without its options, they must not seem edited later.
    const mayBeInspection = history.isRestored && history.previousStart("parameters") === null;
    const rows = [...changes, ...this.recording("parameters", mayBeInspection ? 0 : period)];
    return { parameters, replaced, rows: [...rows, ...history.storingParameters()] };
  }
}
