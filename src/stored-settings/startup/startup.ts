/**
 * Stores the edits that `plan.ts` finds, and records what the node's files contain.
 * `serve` and the library both use it.
 *
 * Hazard: the node may be unable to write at that moment, so it retries in the background.
 *
 * - Until then, an edited password or parameter applies only to this node, and an edited user's
 *   line makes the node refuse all logins.
 * - An edit is dropped if its setting changes in the meantime, because that change is later.
 * - A start is recorded only together with its edits, or after them, so a crash loses none.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { retry } from "../../base/retry.ts";
import { withTimeout } from "../../base/timeout.ts";
import { isAuditRule } from "../../state/acl/audit-rules.ts";
import { defaultName, User } from "../../state/acl/user.ts";
import { CommandError } from "../../state/keyspace/errors.ts";
import type { RowChange } from "../../state/keyspace/stored-rows.ts";
import { isRiskier, passwordSetting, userSetting } from "../grants.ts";
import type { OptionSet } from "../history.ts";
import type { Update, UserChange } from "../users.ts";
import { lineOptions } from "./lines.ts";
import type { StartingNode } from "./node.ts";
import { recordOf, type StartupOptions, type UserFile, userOf } from "./options.ts";
import { type Decision, optionsOf, StartupPlan } from "./plan.ts";
import { type IgnoredOption, labelsOf, type Unlisted } from "./report.ts";

const retryMs = 200;
/** A start waits this long. Later attempts run in the background. */
const waitMsMax = 5000;

export interface StartupHooks {
  readonly scheduler: Scheduler;
  /** Ends the retries. */
  readonly signal?: AbortSignal;
  /** Called after each write with edits. @param changes - Those that the file's lines have made. */
  stored?(labels: readonly string[], changes: readonly UserChange[]): void;
  /** Called once the start is recorded. */
  recorded?(): void;
  /** Called if the start continues although edits could not be stored. */
  failing(labels: readonly string[], error: unknown): void;
}

/** Changes nothing. @throws RESTORE_SETTINGS_DIFFER, CONFIG_INVALID. */
export function decideStart(node: StartingNode, options: StartupOptions): Decision[] {
  const decisions = new StartupPlan(node, options).decide();
  const conflicts = decisions.filter(({ verdict }) => verdict === "conflict");
  if (conflicts.length === 0) return decisions;
  throw new StrongroomError("RESTORE_SETTINGS_DIFFER", labelsOf(conflicts).join(", "));
}

/** The reply to ACL SAVE or CONFIG REWRITE if only the record fails. A bug passes unchanged. */
export function notRecorded(error: unknown): unknown {
  if (!(error instanceof CommandError || error instanceof StrongroomError)) return error;
  return new CommandError(
    `ERR the file was written, but the node could not record its contents (${error.message}). ` +
      "Repeat the command before you edit the file, or the next start may miss the edit",
  );
}

export class StartupSettings {
  private readonly node: StartingNode;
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
  constructor(node: StartingNode, options: StartupOptions, hooks: StartupHooks) {
    this.node = node;
    this.options = options;
    this.hooks = hooks;
    this.decisions = decideStart(node, options);
    this.current = this.decisions;
    node.users.startPassword = options.password;
  }

  private get users() {
    return this.node.users;
  }

  /** The options that differ from the values in effect. */
  get ignored(): IgnoredOption[] {
    const pending = new Set([...this.edits.keys()].map(({ name }) => name));
    // An edit that was made after the start waits for the next one.
    const isDue = ({ verdict, stored, before }: Decision): boolean =>
      this.current !== this.decisions && verdict === "applies" && stored() === before;
    // No password works for a disabled user. If the configuration has a line, that one is reported.
    const hasLine = this.current.some(({ name }) => name === userSetting(defaultName));
    const isUnusable = ({ set }: Decision): boolean =>
      set === "password" && !hasLine && !this.users.default.enabled;
    return this.current
      .filter((one) => one.option !== undefined && !pending.has(one.name) && !isDue(one))
      .filter((one) => one.wanted() !== one.stored() || isUnusable(one))
      .map((one) => ({
        name: one.name,
        label: one.label,
        command: isUnusable(one) ? "ACL SETUSER default on resetpass >PASSWORD" : one.command,
        isWithheld: one.isRevoked(),
      }));
  }

  /** What the start has left in effect, although no option asks for it. */
  get unlisted(): Unlisted {
    const { users, decisions } = this;
    // A user whose removal is still to be stored is not in effect, because nobody can log in.
    const isHandled = ({ option, verdict }: Decision) =>
      option !== undefined || verdict === "applies";
    const handled = new Set(decisions.filter(isHandled).map(({ name }) => name));
    const limits = decisions.filter(
      ({ name, after, wanted }) => !handled.has(name) && isRiskier(name, after, wanted()),
    );
    const withoutLine = users.all.filter(({ name }) => !handled.has(userSetting(name)));
    const hasPassword = ({ name, enabled, nopass }: User): boolean =>
      name === defaultName && enabled && !nopass;
    return {
      hasPassword: !handled.has(passwordSetting) && withoutLine.some(hasPassword),
      limits: new Map(limits.map(({ name, after }) => [name, after])),
      users: withoutLine
        .filter((user) => user.name !== defaultName && !isAuditRule(user))
        .map(({ name }) => name),
    };
  }

  /** Tells `ignored` what the configuration contains now. It changes no setting. */
  reread(options: StartupOptions): void {
    this.current = new StartupPlan(this.node, options).decide();
    this.users.startPassword = options.password;
  }

  /**
   * Records what ACL SAVE or CONFIG REWRITE has written, so that its removal is an edit. Call
   * `reread` first, because a flag or a variable may hide a value that was written.
   * @param names - The settings that were written. Others may have edits that are not applied yet.
   * @param file - The users, if they were written.
   * @throws CommandError from `notRecorded`.
   */
  async noteWritten(names: ReadonlySet<string>, file: UserFile | undefined): Promise<void> {
    const { history } = this.users;
    const rowsOf = (set: OptionSet): RowChange[] => {
      const { options = [], idle = [] } = history.record(set) ?? {};
      const written = this.current.filter((one) => one.set === set && names.has(one.name));
      const kept = [...options].filter(([name]) => !names.has(name));
      return history.recording(set, {
        options: new Map([...kept, ...optionsOf(written)]),
        idle: new Set([...idle].filter((name) => !names.has(name))),
      });
    };
    const lines = file && { options: lineOptions(this.users, file.text), ...recordOf(file) };
    const plan = (): Update => ({
      rows: [
        ...(this.node.parameters.some(({ name }) => names.has(name)) ? rowsOf("parameters") : []),
        ...(names.has(passwordSetting) ? rowsOf("password") : []),
        ...(lines ? history.recording("users", lines) : []),
      ],
    });
    await this.update(plan).catch((error) => {
      throw notRecorded(error);
    });
  }

  /** True if the node is joining, and the group has never had its password. */
  get hasForeignPassword(): boolean {
    const { password } = this.options;
    if (!this.node.isJoining || password === undefined) return false;
    const { users } = this;
    return (
      !users.default.digests.has(password) && !users.history.isRevoked([passwordSetting, password])
    );
  }

  /** Puts the edits into effect. Resolves when they are stored, or after a few seconds. */
  async apply(): Promise<void> {
    const edits = this.decisions.filter(({ verdict }) => verdict === "applies");
    const unlock = edits.some(({ set }) => set === "users") ? this.users.lock() : () => {};
    for (const edit of edits) this.edits.set(edit, this.anticipate(edit));
    // Only the signal ends the retries with an error, and the next start then repeats the work.
    this.store(unlock).then(this.ready.resolve, this.ready.resolve);
    await withTimeout(this.hooks.scheduler, waitMsMax, this.ready.promise);
    if (this.edits.size > 0) this.hooks.failing(labelsOf([...this.edits.keys()]), this.failure);
  }

  private async store(unlock: () => void): Promise<void> {
    await this.repeat(() => this.storeUsers());
    unlock();
    if (this.options.parameters === undefined) return;
    await this.repeat(() => this.storeParameters());
    await this.repeat(async () => this.hooks.recorded?.());
  }

  private anticipate({ set, name, after, parameter }: Decision): () => void {
    if (parameter?.isThreshold === false)
      return this.users.parameters.anticipate(new Map([[name, after]]));
    // This ends with the next change of the user "default".
    if (set === "password") this.users.require(Buffer.from(after, "hex"));
    return () => {};
  }

  private repeat(attempt: () => Promise<void>): Promise<void> {
    const onRetry = (error: Error): void => {
      this.failure = error;
      if (this.edits.size === 0) this.ready.resolve();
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

  /** The edits in these sets that are not stored yet, and whose setting has not changed since. */
  private pending(...sets: OptionSet[]): Decision[] {
    this.drop([...this.edits.keys()].filter(({ stored, before }) => stored() !== before));
    return [...this.edits.keys()].filter(({ set }) => sets.includes(set));
  }

  private update(plan: () => Update): Promise<UserChange[]> {
    return this.users.update(plan, this.node.forward);
  }

  private recording(set: OptionSet): RowChange[] {
    const decisions = this.decisions.filter((one) => one.set === set);
    const idle = new Set(decisions.filter(({ isIdle }) => isIdle).map(({ name }) => name));
    const { file } = this.options;
    const ofFile = set === "users" && file && recordOf(file);
    return this.users.history.recording(set, { options: optionsOf(decisions), idle, ...ofFile });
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
    const lines = edits.filter(({ set }) => set === "users");
    const users = new Map<string, User | null>();
    for (const { name, after } of lines)
      users.set(userOf(name), after === "" ? null : User.parse(userOf(name), after));
    if (edits.some(({ set }) => set === "password")) {
      const user = users.get(defaultName) ?? this.users.storedDefault();
      for (const rule of ["resetpass", `#${password}`]) user.change(rule);
      users.set(defaultName, user);
    }
    const rows = [
      ...(password === undefined ? [] : this.recording("password")),
      ...(file === undefined ? [] : this.recording("users")),
      ...this.forgettingAbsent(users.has(defaultName)),
    ];
    return { users, isEdit: true, rows };
  }

  /**
   * Both `requirepass` and a line can set the default user. When one of them replaces the other,
   * the absent one is forgotten, so that its return is an edit.
   */
  private forgettingAbsent(isChanged: boolean): RowChange[] {
    const { history } = this.users;
    const { password, file } = this.options;
    const line = userSetting(defaultName);
    if (password !== undefined)
      return isChanged && file === undefined ? history.forgetting("users", line) : [];
    const hasLine = this.decisions.some(({ name }) => name === line);
    return hasLine ? history.forgetting("password", passwordSetting) : [];
  }

  private async storeParameters(): Promise<void> {
    const thresholds = this.pending("parameters").filter((one) => one.parameter?.isThreshold);
    if (thresholds.length > 0)
      await this.node.setThresholds(new Map(thresholds.map(({ name, after }) => [name, after])));
    this.drop(thresholds);
    const stored = ({ parameter, option, after }: Decision): string | null =>
      parameter?.hasLocalDefault && option === undefined ? null : after;
    let edits: Decision[] = [];
    await this.update(() => {
      edits = this.pending("parameters");
      const parameters = new Map(edits.map((edit) => [edit.name, stored(edit)]));
      return { parameters, isEdit: true, rows: this.recording("parameters") };
    });
    this.drop(edits);
    const labels = labelsOf([...edits, ...thresholds]);
    if (labels.length > 0) this.hooks.stored?.(labels, []);
  }
}
