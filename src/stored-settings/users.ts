/**
 * The ACL users of this node. Their rules are replicated. Every change also records the grants that
 * it ends, so that an outdated startup option cannot bring them back. The directory owns the other
 * stored settings too, because they are rows of the same table.
 * @module
 */

import { StrongroomError } from "../base/errors.ts";
import { AuditRules, isAuditRule, rulePrefix } from "../state/acl/audit-rules.ts";
import { isMissing } from "../state/acl/missing.ts";
import { isBlank } from "../state/acl/selector-rules.ts";
import {
  defaultName,
  mergeSelectors,
  User,
  type UserOptions,
  withDigest,
} from "../state/acl/user.ts";
import { CommandError, levelTooLow } from "../state/keyspace/errors.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import { AccessKeys, accessKeyGuard } from "./access-keys.ts";
import { SettingHistory } from "./history.ts";
import { StoredParameters } from "./parameters.ts";
import { Rows, type SharedUsers } from "./rows.ts";

const defaultRules = "on nopass sanitize-payload ~* &* +@all";
/**
 * Prefix for a user's name. Such a row contains the value of `accessKeyGuard` when the user was
 * created, which distinguishes it from a deleted user of the same name.
 */
const generationRows = "generation of ";
const usersMax = 10_000;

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
export const isReset = (rule: string): boolean => /^reset(pass)?$/i.test(rule);

/**
 * True if the line of an ACL file amounts to such a rule: it replaces all passwords, or leaves a
 * user who is disabled and has none. The password of "default" may come from `requirepass` instead.
 */
function isResetByFile(before: User, after: User): boolean {
  if (before.toString() === after.toString()) return false;
  if (!after.enabled && !after.nopass && after.passwords.length === 0) return true;
  if (before.name === defaultName || before.passwords.length === 0) return false;
  return !before.passwords.some((digest) => after.digests.has(digest));
}

/** A user's state before and after a change. Null if the user does not exist. */
export interface UserChange {
  readonly name: string;
  readonly before: User | null;
  readonly after: User | null;
}

/** What a caller other than ACL SETUSER and ACL DELUSER may add to its change. */
interface Terms {
  /**
   * The user must still have this result of `versionOf`. The write is conditional on the user's
   * row, and is planned again if that has changed, so the check holds at its place in the log.
   */
  readonly version?: string;
  /** Overrides what the rules imply. */
  readonly revokesAccessKeys?: boolean;
}

/** The contents of one write. */
export interface Update {
  /** The new users by name, null for a deleted one. They replace the old ones entirely. */
  readonly users?: ReadonlyMap<string, User | null>;
  /** The new values of CONFIG parameters, null to remove one. */
  readonly parameters?: ReadonlyMap<string, string | null>;
  /** True if the changes come from this node's files, which may later take them back. */
  readonly isEdit?: boolean;
  /** Changes from `history`. */
  readonly rows?: readonly RowChange[];
}

export class UserDirectory {
  /** The SHA-256 of this node's `requirepass`, as its configuration was last read or written. */
  startPassword: string | undefined;
  readonly options: { openChannels: boolean } & UserOptions = { openChannels: false };
  /** All replicated rows, including those that are not users. */
  readonly rows: Rows;
  readonly host: Hasher;
  private readonly users = new Map<string, User>();
  readonly history: SettingHistory;
  readonly parameters: StoredParameters;
  readonly accessKeys: AccessKeys;
  /** Digest of a password that is not stored ("" for none), or null if the stored ones apply. */
  private required: string | null = null;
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
    this.host = host;
    this.rows = new Rows(shared, (name) => this.rowChanged(name));
    this.history = new SettingHistory(this.rows, host);
    this.parameters = new StoredParameters(this.rows, (row) => this.onChange(row));
    this.accessKeys = new AccessKeys(this.rows, (name) => this.users.has(name));
    for (const name of shared.all.keys()) this.read(name);
    this.readDefault();
  }

  private rowChanged(name: string): void {
    this.rowsDigest = null;
    // The new rules include the previously valid passwords.
    if (name === defaultName) this.required = null;
    this.refresh(name);
  }

  /** Switches to reading all users from `shared`, which may be many changes ahead. */
  use(shared: SharedUsers): void {
    const before = this.rows.all;
    const differs = (name: string): boolean => before.get(name) !== shared.all.get(name);
    this.rows.use(shared);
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

  /** The SHA-256 of `rows` in hexadecimal, regardless of their order. */
  get digest(): string {
    if (this.rowsDigest === null) {
      const rows = [...this.rows.all].sort(([one], [other]) => (one < other ? -1 : 1));
      this.rowsDigest = this.host.sha256(Buffer.from(JSON.stringify(rows))).toString("hex");
    }
    return this.rowsDigest;
  }

  /** Differs between a deleted user and a later one of the same name. */
  generationOf(name: string): string {
    return this.rows.get(generationRows + name);
  }

  /**
   * Changes whenever the user or its number of access keys does. It is "" if there is no such user.
   * Hazard: it can confirm a guessed password, like the digests in ACL LIST.
   */
  versionOf(name: string, accessKeys = this.accessKeys.counts): string {
    const user = this.users.get(name);
    if (user === undefined) return "";
    const text = `${this.generationOf(name)} ${accessKeys.get(name) ?? 0} ${user}`;
    return this.host.sha256(Buffer.from(text)).toString("hex");
  }

  /** @throws DATA_CHANGED unless the user has this version, or none is given. */
  requireVersion(name: string, version: string | undefined): void {
    if (version === undefined || version === this.versionOf(name)) return;
    if (version === "") throw new StrongroomError("DATA_CHANGED", "this user already exists");
    const change = this.users.has(name) ? "changed" : "deleted";
    throw new StrongroomError("DATA_CHANGED", `this user has been ${change}`);
  }

  private refresh(name: string): void {
    if (name === defaultName) this.readDefault();
    else this.read(name);
    this.onChange(name);
  }

  private read(name: string): void {
    if (name.startsWith(rulePrefix)) this.rules = null;
    const rules = this.rows.all.get(name);
    const user = rules === undefined || name.includes(" ") ? null : User.parse(name, rules);
    if (user === null) this.users.delete(name);
    else this.users.set(name, user);
  }

  /** The "default" user, ignoring the effect of `require`. */
  storedDefault(): User {
    const rules = this.rows.all.get(defaultName) ?? defaultRules;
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
    return !hasOwnPassword && !this.locked && this.parameters.isStored;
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
    for (const known of user.digests) if (isEqual(known, digest)) fits = true;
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
    const fits = passwords.length > 0 && passwords.every((one) => user.digests.has(one));
    return user.nopass || fits ? user : null;
  }

  /**
   * Creates or changes a user. An invalid rule changes nothing. Errors never quote passwords.
   * `reset` and `resetpass` also delete the user's access keys.
   * @param words - Rules of ACL SETUSER.
   * @throws CommandError, DATA_CHANGED.
   */
  async set(name: string, words: readonly string[], terms: Terms = {}): Promise<UserChange[]> {
    if (isBlank(name))
      throw new CommandError("ERR Usernames can't contain spaces or null characters");
    const { merged, open } = mergeSelectors(words);
    if (open !== null)
      throw new CommandError(`ERR Unmatched parenthesis in acl selector starting at '${open}'.`);
    const reset = (terms.revokesAccessKeys ?? merged.some(isReset)) ? [name] : [];
    let changes: UserChange[] = [];
    await this.rows.commit(() => {
      this.requireVersion(name, terms.version);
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

  /** Deletes users. @returns one change for each that existed. @throws as `set`. */
  async delete(names: readonly string[], { version }: Terms = {}): Promise<UserChange[]> {
    if (names.includes(defaultName))
      throw new CommandError("ERR The 'default' user cannot be removed");
    let changes: UserChange[] = [];
    await this.rows.commit(() => {
      for (const name of names) this.requireVersion(name, version);
      const found = names.filter((name) => this.users.has(name));
      const users = new Map(found.map((name) => [name, null]));
      changes = this.changesTo(users);
      return this.rowsOf(users);
    });
    return changes;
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
    await this.rows.commit(() => {
      const { users = new Map(), parameters = new Map(), isEdit = false, rows = [] } = plan();
      changes = this.changesTo(users);
      return [
        ...this.rowsOf(users, this.resetBy(users), { parameters, isEdit }),
        ...this.parameters.storing(parameters),
        ...rows,
      ];
    }, write);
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
    return new Map([...this.rows.all].filter(([name]) => !name.includes(" ")));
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
    return this.rows.commit(() => {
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
   */
  private rowsOf(
    users: ReadonlyMap<string, User | null>,
    reset: readonly string[] = [],
    { parameters = new Map(), isEdit = false }: Update = {},
  ): RowChange[] {
    const rows = [...users].map(([name, user]) => this.rows.change(name, user?.toString() ?? ""));
    // A node of an earlier release could not read a user whose rules name a newer command.
    const named = rows.flatMap(({ to }) => [...to.matchAll(/ [+-](([^ |)]+)\|?)/g)]);
    for (const [, rule, command] of named)
      if (!this.hasCommand(command) && !isMissing(rule)) throw levelTooLow(command);
    rows.push(...this.generationChanges(users));
    const revoked = new Set(reset);
    for (const [name, user] of users) if (user === null) revoked.add(name);
    // The password that applies only to this node ends too.
    const former = (name: string): (User | undefined)[] =>
      name === defaultName ? [this.default, this.storedDefault()] : [this.get(name)];
    const revocations = this.history.revoking({
      users: [...users].map(([name, after]) => ({ name, before: former(name), after })),
      parameters: [...parameters].map(([name, after]) => ({
        name,
        before: this.parameters.stored(name),
        after,
      })),
      isEdit,
    });
    return [...rows, ...this.accessKeys.revoking(revoked), ...revocations];
  }

  private generationChanges(users: ReadonlyMap<string, User | null>): RowChange[] {
    const generation = this.rows.get(accessKeyGuard);
    return [...users]
      .filter(([name, user]) => user === null || !this.users.has(name))
      .map(([name, user]) =>
        this.rows.change(generationRows + name, user === null ? "" : generation),
      )
      .filter(({ from, to }) => from !== to);
  }
}
