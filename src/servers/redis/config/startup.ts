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
 * - In a database that has no stored parameters yet, the leader's options are in effect. So a
 *   follower records its parameters only once a leader has stored its own.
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
} from "../../../state/acl/setting-history.ts";
import { User } from "../../../state/acl/user.ts";
import type { RowChange } from "../../../state/keyspace/stored-rows.ts";
import { bulkLimitName, defaultOf, groupNames } from "./group.ts";
import { type StartupOptions, userOf, withPasswordsOf } from "./startup-options.ts";
import { type Decision, optionsOf, type StartingNode, StartupPlan } from "./startup-plan.ts";

const retryMs = 200;
/** A start waits this long. Later attempts run in the background. */
const waitMsMax = 5000;
const labelsMax = 20;

interface StartupNode extends StartingNode {
  readonly cluster: Pick<ClusterMembership, "leads" | "changeUsers" | "peers"> | null;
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

  /** The users must be known. @throws RESTORE_SETTINGS_DIFFER, CONFIG_INVALID. */
  constructor(node: StartupNode, options: StartupOptions, hooks: StartupHooks) {
    this.node = node;
    this.options = options;
    this.hooks = hooks;
    this.decisions = new StartupPlan(node, options).decide();
    this.current = this.decisions;
    const conflicts = this.decisions.filter(({ verdict }) => verdict === "conflict");
    if (conflicts.length > 0)
      throw new StrongroomError("RESTORE_SETTINGS_DIFFER", labelsOf(conflicts).join(", "));
  }

  private get users() {
    return this.node.engine.users;
  }

  /** The options that differ from the values in effect, as labels and as names of settings. */
  get overruled(): { labels: string[]; names: string[] } {
    const pending = new Set([...this.edits.keys()].map(({ name }) => name));
    const found = this.current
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
    await this.repeat(() => this.adoptEviction());
    const { awaitsLeader } = this;
    if (!awaitsLeader) await this.repeat(() => this.storeParameters());
    await this.repeat(async () => this.hooks.recorded?.());
    this.ready.resolve();
    if (awaitsLeader) await this.repeat(() => this.storeParameters());
  }

  private anticipate({ set, name, wanted }: Decision): () => void {
    if (groupNames.includes(name)) return this.users.anticipate(new Map([[name, wanted()]]));
    // This ends with the next change of the user "default".
    if (set === "password") this.users.require(Buffer.from(wanted(), "hex"));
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

  /** The edits in these sets, after dropping those that a later change has overtaken. */
  private pending(...sets: OptionSet[]): Decision[] {
    const { users, node } = this;
    const isFilled = (name: string): boolean =>
      users.history.hasParameters ||
      (node.cluster !== null && users.storedParameter(name) !== undefined);
    const isLate = ({ name, stored, before, fillsGap }: Decision): boolean =>
      stored() !== before || (fillsGap === true && isFilled(name));
    this.drop([...this.edits.keys()].filter(isLate));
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

  private recording(set: OptionSet, period: number): RowChange[] {
    const options = optionsOf(this.decisions.filter((one) => one.set === set));
    return this.users.history.recording(set, { period, options });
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
    const users = new Map(lines.map((line) => [userOf(line.name), this.userFrom(line)]));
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
      rows.push(...history.recordingFile(file.text, this.isNewest(file.text)));
      rows.push(...this.recording("users", period));
    }
    return { users, replaced, rows };
  }

  private userFrom({ name, wanted, keepsPasswords }: Decision): User | null {
    if (wanted() === "") return null;
    const user = User.parse(userOf(name), wanted()) as User;
    const present =
      user.name === defaultName ? this.users.storedDefault() : this.users.get(user.name);
    return keepsPasswords && present !== undefined ? withPasswordsOf(user, present) : user;
  }

  /** True if 1.0.0-rc.4 would store this overruled password after a downgrade. */
  private wouldRevive(password: string): boolean {
    const isStored = this.users.storedDefault().passwords.includes(password);
    return !isStored && !this.hasForeignPassword && !this.users.history.listsPassword(password);
  }

  /** True for a file that is new to the group, unless it has edits that came too late. */
  private isNewest(text: string): boolean {
    const { history } = this.users;
    if (this.node.isJoining || history.knowsFile(text)) return false;
    const previous = history.previousStart("users");
    const isLate = ({ set, name, option, verdict }: Decision): boolean =>
      set === "users" && verdict === "overruled" && option !== previous?.options.get(name);
    return previous === null || !this.decisions.some(isLate);
  }

  private get awaitsLeader(): boolean {
    return this.node.cluster?.leads === false && !this.users.history.hasParameters;
  }

  /**
   * A leader of 1.0.0-rc.4 does not store its options. If this node has others, it stores the
   * leader's, because it would otherwise begin to evict keys when it takes over.
   */
  private async adoptEviction(): Promise<void> {
    if (!this.awaitsLeader) return;
    const ofLeader = [...((await this.hooks.leaderParameters?.()) ?? [])];
    await this.node.engine.userBarrier.pass("brief");
    const differs = ([name, value]: SettingValue): boolean =>
      this.users.storedParameter(name) === undefined &&
      value !== (this.users.parameter(name) ?? defaultOf(this.node, name));
    await this.update(() => ({
      parameters: new Map(this.awaitsLeader ? ofLeader.filter(differs) : []),
    }));
    this.pending();
  }

  private async storeParameters(): Promise<void> {
    const all = this.pending("parameters");
    if (this.awaitsLeader) throw new StrongroomError("PEER_BEHIND", "the leader is not upgraded");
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
    const values = thresholds.map(({ name, wanted }): SettingValue => [name, wanted()]);
    if (cluster?.leads !== false) return engine.sharedSettings.set(new Map(values));
    return cluster.peers.atLeader(shareSettingsCall, values, { waitMs: 0 });
  }

  private planParameters(edits: readonly Decision[], replaced: readonly SettingValue[]): Update {
    const { history } = this.users;
    // The default of that limit differs between machines, so it must not be stored.
    const stored = ({ name, option, wanted }: Decision): string | null =>
      name === bulkLimitName && option === undefined ? null : wanted();
    const parameters = new Map(edits.map((edit) => [edit.name, stored(edit)]));
    const { period, changes } = history.nextPeriod(edits.length + replaced.length > 0);
    // A look at restored data without the configuration must not make its options seem edited.
    const isLook = history.isRestored && this.options.parameters?.size === 0;
    const recorded = isLook && history.previousStart("parameters") === null ? 0 : period;
    const rows = [...changes, ...this.recording("parameters", recorded)];
    return { parameters, replaced, rows: [...rows, ...history.storingParameters()] };
  }
}
