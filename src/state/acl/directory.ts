/**
 * The ACL users of this node. Their rules are replicated. Rows whose names contain a space are not
 * users; they hold settings that must change atomically with users. Every change also records the
 * values that it replaces, so that an outdated startup option cannot bring them back.
 * @module
 */

import { CommandError, levelTooLow } from "../keyspace/errors.ts";
import type { RowChange } from "../keyspace/stored-rows.ts";
import { AuditRules, isAuditRule, rulePrefix } from "./audit-rules.ts";
import { isMissing } from "./missing.ts";
import { isBlank } from "./selector-rules.ts";
import {
  grantsOf,
  isRowOfNodes,
  passwordSettingOf,
  SettingHistory,
  type SettingValue,
  userSetting,
} from "./setting-history.ts";
import { mergeSelectors, User, type UserOptions, withDigest } from "./user.ts";

export const defaultName = "default";
const defaultRules = "on nopass sanitize-payload ~* &* +@all";
/** Prefix for the name of a CONFIG parameter. Such a row contains "=" followed by the value. */
export const parameterRows = "config ";
/** Prefix for the id of an access key. Such a row contains "user secret created". */
const accessKeyRows = "access key ";
/**
 * The row that counts new access keys, and users who were deleted or reset. Concurrent changes of
 * this kind conflict on this row, so no key escapes a revocation.
 */
const accessKeyGuard = "access keys";
/**
 * Prefix for a user's name. Such a row contains the value of `accessKeyGuard` when the user was
 * created, which distinguishes it from a deleted user of the same name.
 */
const generationRows = "generation of ";
/** Prefix for a command's code and a user's name. See `replica/shared/command-blocks.ts`. */
export const blockRows = "blocked command ";
export const blockRowName = (user: string, code: number): string => `${blockRows}${code} ${user}`;
/** The row with the time at which all blocks and suspensions were last lifted. */
export const liftedRow = "blocks lifted";
/** False for the rows about the nodes of a group, which a new group does not copy. */
export const isInheritedRow = (name: string): boolean =>
  !name.startsWith(blockRows) && name !== liftedRow && !isRowOfNodes(name);
const accessKeysMax = 10_000;
const usersMax = 10_000;
/** Maximum number of attempts to change a user that others are changing concurrently. */
const attemptsMax = 100;

/** The rules of the ACL users, which all replicas share. */
export interface SharedUsers {
  readonly all: ReadonlyMap<string, string>;
  /**
   * Changes users. Resolves when the change is durable and applied, or with false if nothing
   * changed, because one of the users did not have the expected rules.
   * @throws CommandError if the node does not accept writes.
   */
  change(changes: readonly RowChange[]): Promise<boolean>;
  /** Called with the user's name while a change is applied. It must not call the engine. */
  onChange: (name: string) => void;
}

/** Signs requests to the SQS port. A signature needs the secret itself, not a digest. */
interface AccessKey {
  readonly id: string;
  readonly user: string;
  readonly secret: string;
  readonly createdMs: number;
}

/** A logged-in user, with the digests of the passwords that the login may have used. */
export type Login = Pick<User, "name" | "passwords">;

export interface Hasher {
  readonly sha256: (data: Uint8Array) => Buffer;
}

/** Compares in a time that depends only on the lengths. */
function isEqual(one: string, other: string): boolean {
  let difference = one.length ^ other.length;
  for (let n = 0; n < one.length; n++) difference |= one.charCodeAt(n) ^ other.charCodeAt(n);
  return difference === 0;
}

/** True for a rule of ACL SETUSER that revokes all credentials, including access keys. */
const isReset = (rule: string): boolean => /^reset(pass)?$/i.test(rule);

/**
 * True if the line of an ACL file amounts to such a rule: it replaces all passwords, or leaves a
 * user who is disabled and has none. The password of "default" may come from `requirepass` instead.
 */
function isResetByFile(before: User, after: User): boolean {
  if (before.toString() === after.toString()) return false;
  if (!after.enabled && !after.nopass && after.passwords.length === 0) return true;
  if (before.name === defaultName || before.passwords.length === 0) return false;
  return !before.passwords.some((digest) => after.passwords.includes(digest));
}

/** A user's state before and after a change. Null if the user does not exist. */
export interface UserChange {
  readonly name: string;
  readonly before: User | null;
  readonly after: User | null;
}

/** The contents of one write. */
export interface Update {
  /** The new users by name, null for a deleted one. They replace the old ones entirely. */
  readonly users?: ReadonlyMap<string, User | null>;
  /** The new values of CONFIG parameters, null to remove one. */
  readonly parameters?: ReadonlyMap<string, string | null>;
  /** Other values that count as replaced. */
  readonly replaced?: readonly SettingValue[];
  /** Changes from `history`. */
  readonly rows?: readonly RowChange[];
}

export class UserDirectory {
  readonly options: { openChannels: boolean } & UserOptions = { openChannels: false };
  private shared: SharedUsers;
  readonly host: Hasher;
  private readonly users = new Map<string, User>();
  readonly history: SettingHistory;
  /** Digest of a password that is not stored ("" for none), or null if the stored ones apply. */
  private required: string | null = null;
  /** Parameters that apply to this node while they are being stored. */
  private readonly pending = new Map<string, { readonly value: string }>();
  private locked = false;
  /** The cached value of `digest`. */
  private rowsDigest: string | null = null;
  /** The cached value of `auditRules`. */
  private rules: AuditRules | null = null;
  /** False while the rows may be empty or arbitrarily old. Every login then needs a credential. */
  isKnown = true;
  private readonly learning = Promise.withResolvers<void>();
  /** Set by the owner. Called with the name of a user who was changed or deleted. */
  onChange: (name: string) => void = () => {};
  /** False for a command that requires a higher feature level. */
  private readonly hasCommand: (name: string) => boolean;

  constructor(shared: SharedUsers, host: Hasher, hasCommand = (_name: string) => true) {
    this.hasCommand = hasCommand;
    this.shared = shared;
    this.host = host;
    this.history = new SettingHistory(this, host);
    for (const name of shared.all.keys()) this.read(name);
    this.readDefault();
    this.observe();
  }

  private observe(): void {
    this.shared.onChange = (name) => this.rowChanged(name);
  }

  private rowChanged(name: string): void {
    this.rowsDigest = null;
    // The new rules include the previously valid passwords.
    if (name === defaultName) this.required = null;
    this.refresh(name);
  }

  /** Switches to reading all users from `shared`, which may be many changes ahead. */
  use(shared: SharedUsers): void {
    const before = this.shared.all;
    const differs = (name: string): boolean => before.get(name) !== shared.all.get(name);
    this.shared.onChange = () => {};
    this.shared = shared;
    this.observe();
    for (const name of new Set([...before.keys(), ...shared.all.keys()])) {
      // The connections of a deleted user must not pass to a new one of the same name.
      const isDeleted = differs(generationRows + name) && this.users.delete(name);
      if (isDeleted) this.onChange(name);
      if (isDeleted || differs(name)) this.rowChanged(name);
    }
  }

  /** Records that the rows have been current at some time since the node started. */
  markKnown(): void {
    if (this.isKnown) return;
    this.isKnown = true;
    this.learning.resolve();
    this.onChange(defaultName);
  }

  /** Resolves when `isKnown` becomes true, before any login is confirmed. */
  get becomesKnown(): Promise<void> {
    return this.learning.promise;
  }

  /** All replicated rows, including those that are not users. */
  get rows(): ReadonlyMap<string, string> {
    return this.shared.all;
  }

  /** The SHA-256 of `rows` in hexadecimal, regardless of their order. */
  get digest(): string {
    if (this.rowsDigest === null) {
      const rows = [...this.rows].sort(([one], [other]) => (one < other ? -1 : 1));
      this.rowsDigest = this.host.sha256(Buffer.from(JSON.stringify(rows))).toString("hex");
    }
    return this.rowsDigest;
  }

  /** Differs between a deleted user and a later one of the same name. */
  generationOf(name: string): string {
    return this.rows.get(generationRows + name) ?? "";
  }

  private refresh(name: string): void {
    if (name === defaultName) this.readDefault();
    else this.read(name);
    this.onChange(name);
  }

  private read(name: string): void {
    if (name.startsWith(rulePrefix)) this.rules = null;
    const rules = this.shared.all.get(name);
    const user = rules === undefined || name.includes(" ") ? null : User.parse(name, rules);
    if (user === null) this.users.delete(name);
    else this.users.set(name, user);
  }

  /** The "default" user, ignoring the effect of `require`. */
  storedDefault(): User {
    const rules = this.shared.all.get(defaultName) ?? defaultRules;
    // Rules from a later version may be unknown here. In that case, no client can log in as this
    // user.
    return User.parse(defaultName, rules) ?? new User(defaultName);
  }

  private readDefault(): void {
    const user = this.storedDefault();
    if (this.required !== null) user.change(this.required === "" ? "nopass" : "resetpass");
    if (this.required !== null && this.required !== "") user.change(`#${this.required}`);
    this.users.set(defaultName, user);
  }

  get default(): User {
    return this.users.get(defaultName) as User;
  }

  /** True if new connections do not need a password. */
  get isOpen(): boolean {
    return this.enabled(defaultName)?.nopass === true;
  }

  /** The user of a client without credentials, or null if it needs a password. */
  get anonymous(): User | null {
    return this.isOpen ? this.default : null;
  }

  get(name: string): User | undefined {
    return this.users.get(name);
  }

  /** All users, sorted by name. */
  get all(): User[] {
    return [...this.users.values()].sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  /** A new object after each change of a rule. */
  get auditRules(): AuditRules {
    this.rules ??= new AuditRules(this.all);
    return this.rules;
  }

  /** Sets the default user's password on this node. @param digest - Null for no password. */
  require(digest: Buffer | null): void {
    this.required = digest?.toString("hex") ?? "";
    this.refresh(defaultName);
  }

  /** False while this node has a password, users or parameters that the replicated rows lack. */
  get isStored(): boolean {
    const hasOwnPassword = this.storedDefault().passwords.join() !== this.default.passwords.join();
    return !hasOwnPassword && !this.locked && this.pending.size === 0;
  }

  /** The value of a CONFIG parameter in the rows, if any. */
  storedParameter(name: string): string | undefined {
    return this.rows.get(parameterRows + name)?.slice(1);
  }

  /** Like `storedParameter`, but includes the effect of `anticipate`. */
  parameter(name: string): string | undefined {
    return this.pending.get(name)?.value ?? this.storedParameter(name);
  }

  /**
   * Puts parameters into effect on this node, until they are stored.
   * @returns a function that returns to the stored values, unless a later call has replaced these.
   */
  anticipate(values: ReadonlyMap<string, string>): () => void {
    const entries = [...values].map(([name, value]) => [name, { value }] as const);
    for (const [name, entry] of entries) {
      this.pending.set(name, entry);
      this.onChange(parameterRows + name);
    }
    return () => {
      for (const [name, entry] of entries) {
        if (this.pending.get(name) !== entry) continue;
        this.pending.delete(name);
        this.onChange(parameterRows + name);
      }
    };
  }

  /**
   * Stores CONFIG parameters for all replicas.
   * @param password - The "default" user's only password from now on, or "" for none.
   * @throws CommandError if the node does not accept writes.
   */
  async configure(parameters: ReadonlyMap<string, string>, password?: string): Promise<void> {
    await this.update(() => {
      if (password === undefined) return { parameters };
      const rules = password === "" ? ["nopass"] : ["resetpass", `>${password}`];
      return { parameters, users: new Map([[defaultName, this.changed(defaultName, rules)]]) };
    });
  }

  /** The user, if it exists and may log in. */
  enabled(name: string): User | null {
    const user = this.users.get(name);
    if (user?.enabled !== true || this.isLocked) return null;
    return this.isKnown || !user.nopass ? user : null;
  }

  /** Null if the user does not exist or is disabled, or if the password is wrong. */
  login(name: string, password: Uint8Array): User | null {
    return this.loginWithDigest(name, this.host.sha256(password).toString("hex"));
  }

  /** Like `login`. @param digest - The password's SHA-256 in hexadecimal. */
  loginWithDigest(name: string, digest: string): User | null {
    const user = this.enabled(name);
    if (user === null) return null;
    let fits = user.nopass;
    for (const known of user.passwords) if (isEqual(known, digest)) fits = true;
    return fits ? user : null;
  }

  /**
   * Resolves a login that was made on any node. Each group has its own users, so the same name may
   * refer to a different person there. Returns null unless every password of that login is also
   * valid here.
   */
  resume({ name, passwords }: Login): User | null {
    const user = this.enabled(name);
    if (user === null) return null;
    const fits = passwords.length > 0 && passwords.every((one) => user.passwords.includes(one));
    return user.nopass || fits ? user : null;
  }

  /**
   * Creates or changes a user. An invalid rule changes nothing. Errors never quote passwords.
   * `reset` and `resetpass` also delete the user's access keys.
   * @param words - Rules of ACL SETUSER.
   * @throws CommandError
   */
  async set(name: string, words: readonly string[]): Promise<UserChange[]> {
    if (isBlank(name))
      throw new CommandError("ERR Usernames can't contain spaces or null characters");
    const { merged, open } = mergeSelectors(words);
    if (open !== null)
      throw new CommandError(`ERR Unmatched parenthesis in acl selector starting at '${open}'.`);
    const reset = merged.some(isReset) ? [name] : [];
    let changes: UserChange[] = [];
    await this.commit(undefined, () => {
      const users = new Map([[name, this.changed(name, merged)]]);
      changes = this.changesTo(users);
      return this.rowsOf(users, reset);
    });
    return changes;
  }

  private changesTo(users: ReadonlyMap<string, User | null>): UserChange[] {
    return [...users].map(([name, after]) => ({ name, before: this.get(name) ?? null, after }));
  }

  private changed(name: string, rules: readonly string[]): User {
    const known = this.users.get(name);
    if (known === undefined && this.users.size >= usersMax)
      throw new CommandError(`ERR there are ${usersMax} users already`);
    const user = known?.copy(this.options) ?? new User(name, this.options);
    for (const rule of rules) {
      const error = user.change(withDigest(rule, this.host.sha256));
      if (error === null) continue;
      // Several rules may have been passed as one.
      const shown = /(^|\s)[<>#!]/.test(rule) ? "(redacted)" : rule;
      throw new CommandError(`ERR Error in ACL SETUSER modifier '${shown}': ${error}`);
    }
    return user;
  }

  /** Deletes users. @returns one change for each that existed. @throws CommandError */
  async delete(names: readonly string[]): Promise<UserChange[]> {
    if (names.includes(defaultName))
      throw new CommandError("ERR The 'default' user cannot be removed");
    let changes: UserChange[] = [];
    await this.commit(undefined, () => {
      const found = names.filter((name) => this.users.has(name));
      const users = new Map(found.map((name) => [name, null]));
      changes = this.changesTo(users);
      return this.rowsOf(users);
    });
    return changes;
  }

  /**
   * Unblocks a user's commands, or all commands if the user is null. The latter also makes each
   * node resume the jobs and indexes that it has suspended before `nowMs`.
   * @returns the number of blocks removed.
   * @throws CommandError if the node does not accept writes.
   */
  async unblock(user: string | null, nowMs: number): Promise<number> {
    const isMeant = (name: string): boolean =>
      name.startsWith(blockRows) && (user === null || name.endsWith(` ${user}`));
    let found: string[] = [];
    await this.commit(undefined, () => {
      found = [...this.shared.all.keys()].filter(isMeant);
      const lifted = user === null ? [this.row(liftedRow, `${Math.floor(nowMs)}`)] : [];
      return [...found.map((name) => this.row(name, "")), ...lifted];
    });
    return found.length;
  }

  accessKey(id: string): AccessKey | null {
    const [user, secret, created] = this.shared.all.get(accessKeyRows + id)?.split(" ") ?? [];
    return user === undefined ? null : { id, user, secret, createdMs: Number(created) };
  }

  get accessKeys(): AccessKey[] {
    return [...this.shared.all.keys()]
      .filter((name) => name.startsWith(accessKeyRows))
      .map((name) => this.accessKey(name.slice(accessKeyRows.length)) as AccessKey);
  }

  /** @throws CommandError if the user does not exist, or if the node does not accept writes. */
  addAccessKey({ id, user, secret, createdMs }: AccessKey): Promise<void> {
    return this.commit(undefined, () => {
      if (!this.users.has(user)) throw new CommandError("ERR there is no such ACL user");
      if (this.accessKeys.length >= accessKeysMax)
        throw new CommandError(`ERR there are ${accessKeysMax} access keys already`);
      return [this.row(accessKeyRows + id, `${user} ${secret} ${createdMs}`), this.nextGuard];
    });
  }

  /** @throws CommandError if the key does not exist, or if the node does not accept writes. */
  deleteAccessKey(id: string): Promise<void> {
    return this.commit(undefined, () => {
      if (this.accessKey(id) === null) throw new CommandError("ERR there is no such access key");
      return [this.row(accessKeyRows + id, "")];
    });
  }

  private get nextGuard(): RowChange {
    return this.row(accessKeyGuard, String(Number(this.shared.all.get(accessKeyGuard) ?? 0) + 1));
  }

  /** True while all logins are refused. */
  get isLocked(): boolean {
    return this.locked;
  }

  /** Refuses all logins until the returned function is called. */
  lock(): () => void {
    this.locked = true;
    return () => {
      this.locked = false;
      // Its connections may no longer need a password.
      this.onChange(defaultName);
    };
  }

  /**
   * Changes users and parameters in one write.
   * @param plan - It is called again if the same rows were changed concurrently.
   * @param write - Defaults to a write proposed by this node.
   * @returns the changes of users.
   * @throws CommandError if the node does not accept writes.
   */
  async update(plan: () => Update, write?: SharedUsers["change"]): Promise<UserChange[]> {
    let changes: UserChange[] = [];
    await this.commit(write, () => {
      const { users = new Map(), parameters = new Map(), replaced = [], rows = [] } = plan();
      changes = this.changesTo(users);
      const values = [...parameters].map(([name, value]) =>
        this.row(parameterRows + name, value === null ? "" : `=${value}`),
      );
      const former = values
        .filter(({ from, to }) => from !== "" && from !== to)
        .map(({ name, from }): SettingValue => [name.slice(parameterRows.length), from.slice(1)]);
      const reset = this.resetBy(users);
      return [...this.rowsOf(users, reset, [...former, ...replaced]), ...values, ...rows];
    });
    return changes.filter(({ before, after }) => String(before) !== String(after));
  }

  /**
   * The changes that replace all users with those in an ACL file. The "default" user is kept if the
   * file does not mention it, because it would otherwise lose its password. So are the rules of the
   * audit log, which grant nothing.
   */
  replacedBy(found: ReadonlyMap<string, User>): Map<string, User | null> {
    const isKept = (user: User): boolean => user.name === defaultName || isAuditRule(user);
    const gone = this.all.filter((user) => !isKept(user) && !found.has(user.name));
    return new Map([...gone.map(({ name }): [string, User | null] => [name, null]), ...found]);
  }

  /** The names of the users who lose their access keys if they are replaced with these. */
  private resetBy(users: ReadonlyMap<string, User | null>): string[] {
    return this.changesTo(users)
      .filter(({ before, after }) => before && after && isResetByFile(before, after))
      .map(({ name }) => name);
  }

  /** The replicated rules, by user name. "default" is missing until it is first changed. */
  get storedRules(): Map<string, string> {
    return new Map([...this.shared.all].filter(([name]) => !name.includes(" ")));
  }

  /**
   * Replaces all users with the `storedRules` of another group, as an ACL file would.
   * @throws CommandError if a rule is unknown here, or if the node does not accept writes.
   */
  replaceAll(wanted: ReadonlyMap<string, string>): Promise<void> {
    const parse = (name: string): User | null => {
      const rules = wanted.get(name);
      const user = rules === undefined || isBlank(name) ? null : User.parse(name, rules);
      if (rules !== undefined && user === null)
        throw new CommandError("ERR a user has rules that this version does not know");
      return user;
    };
    return this.commit(undefined, () => {
      const stored = this.storedRules;
      const names = [...stored.keys(), ...wanted.keys()];
      const differing = names.filter((name) => stored.get(name) !== wanted.get(name));
      const users = new Map(differing.map((name) => [name, parse(name)]));
      const rows = this.rowsOf(users, this.resetBy(users));
      // Groups are compared by this text, which parsing could normalize.
      return rows.map((row) => ({ ...row, to: wanted.get(row.name) ?? row.to }));
    });
  }

  /**
   * @param users - The new users by name, null for a deleted one.
   * @param reset - Names of the users who are kept but lose their access keys.
   * @param replaced - Other values that the same write replaces.
   */
  private rowsOf(
    users: ReadonlyMap<string, User | null>,
    reset: readonly string[] = [],
    replaced: readonly SettingValue[] = [],
  ): RowChange[] {
    const rows = [...users].map(([name, user]) => this.row(name, user?.toString() ?? ""));
    // A node of an earlier release could not read a user whose rules name a newer command.
    const named = rows.flatMap(({ to }) => [...to.matchAll(/ [+-](([^ |)]+)\|?)/g)]);
    for (const [, rule, command] of named)
      if (!this.hasCommand(command) && !isMissing(rule)) throw levelTooLow(command);
    rows.push(...this.generationChanges(users));
    const revoked = new Set(reset);
    for (const [name, user] of users) if (user === null) revoked.add(name);
    if (revoked.size > 0) {
      const keys = this.accessKeys.filter(({ user }) => revoked.has(user));
      rows.push(...keys.map(({ id }) => this.row(accessKeyRows + id, "")), this.nextGuard);
    }
    const ended = [...replaced, ...this.endedGrants(users), ...this.endedRules(users)];
    return [...rows, ...this.history.replacing(ended)];
  }

  private generationChanges(users: ReadonlyMap<string, User | null>): RowChange[] {
    const generation = this.rows.get(accessKeyGuard) ?? "";
    return [...users]
      .filter(([name, user]) => user === null || !this.users.has(name))
      .map(([name, user]) => this.row(generationRows + name, user === null ? "" : generation))
      .filter(({ from, to }) => from !== to);
  }

  private endedRules(users: ReadonlyMap<string, User | null>): SettingValue[] {
    return [...users].flatMap(([name, user]): SettingValue[] => {
      const rules = this.rows.get(name);
      return rules === undefined || rules === user?.toString() ? [] : [[userSetting(name), rules]];
    });
  }

  private endedGrants(users: ReadonlyMap<string, User | null>): SettingValue[] {
    return [...users].flatMap(([name, user]) => {
      const next = grantsOf(user);
      const former = [this.get(name), name === defaultName ? this.storedDefault() : undefined];
      const passwords = [...new Set(former.flatMap((one) => one?.passwords ?? []))];
      // A sole password also ends when another is added, because `requirepass` would remove that.
      const isSole =
        name === defaultName && passwords.length === 1 && (user?.passwords.length ?? 0) > 1;
      const ended = former.flatMap(grantsOf).filter((grant) => !next.includes(grant));
      const grants = new Set([...ended, ...(isSole ? passwords : [])]);
      return [...grants].map((grant): SettingValue => [passwordSettingOf(name), grant]);
    });
  }

  private row(name: string, to: string): RowChange {
    return { name, from: this.shared.all.get(name) ?? "", to };
  }

  /** `rows` is called again if the same rows were changed concurrently. */
  private async commit(write: SharedUsers["change"] | undefined, rows: () => RowChange[]) {
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const changes = rows();
      if (changes.length === 0 || (await (write?.(changes) ?? this.shared.change(changes)))) return;
    }
    throw new CommandError("ERR other clients keep changing the same users; try again");
  }
}
