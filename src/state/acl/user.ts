/**
 * A user with its passwords and permissions. It is stored as the text of its rules, so that later
 * versions with different commands can still read it.
 * @module
 */
import type { Args } from "../commands/args.ts";
import { type CommandAccess, reads, writes } from "./access.ts";
import { selectorRules } from "./describe.ts";
import { type Denial, denials, Selector } from "./selector.ts";
import { changeSelector, syntaxError } from "./selector-rules.ts";

export const defaultName = "default";

const badHash =
  "The password hash must be exactly 64 characters and contain only lowercase hexadecimal " +
  "characters";
const noPassword = "The password you are trying to remove from the user does not exist";

/** Flags that control RESTORE's checks in Redis. They are stored and shown, but have no effect. */
const payloadFlags = ["sanitize-payload", "skip-sanitize-payload"];

/** The rules without an operand, and the fields of the user that each one replaces. */
const keywords = new Map<string, () => Partial<User>>([
  ["on", () => ({ enabled: true })],
  ["off", () => ({ enabled: false })],
  ["nopass", () => ({ nopass: true, digests: new Set() })],
  ["resetpass", () => ({ nopass: false, digests: new Set() })],
  ["clearselectors", () => ({ selectors: [] })],
  ...payloadFlags.map((payloadFlag) => [payloadFlag, () => ({ payloadFlag })] as const),
]);

/** SHA-256 (FIPS 180-4). */
export type Sha256 = (data: Uint8Array) => Buffer;

export interface UserOptions {
  /** `acl-pubsub-default allchannels`: new users and selectors may access all channels. */
  readonly openChannels: boolean;
}

export class User {
  /** One character per byte. */
  readonly name: string;
  enabled = false;
  /** See `deleted`. */
  isDeleted = false;
  /** True if any password is accepted. */
  nopass = false;
  /** SHA-256 of the passwords, as lower-case hexadecimal text. */
  readonly digests = new Set<string>();
  payloadFlag = payloadFlags[0];
  readonly root: Selector;
  readonly selectors: Selector[] = [];
  private readonly options: UserOptions;
  /** The cached value of `unrestricted`. Reset to null after a change. */
  private known: boolean | null = null;

  constructor(name: string, options: UserOptions = { openChannels: false }) {
    this.name = name;
    this.options = options;
    this.root = this.newSelector();
  }

  private newSelector(): Selector {
    const selector = new Selector();
    selector.allChannels = this.options.openChannels;
    return selector;
  }

  /** A user without permissions, for the connections of a deleted one until they are closed. */
  static deleted(name: string): User {
    const user = new User(name);
    user.isDeleted = true;
    return user;
  }

  /** Parses rules written by `toString`. */
  static parse(name: string, rules: string, options?: UserOptions): User | null {
    const user = new User(name, options);
    const { merged, open } = mergeSelectors(rules.split(" "));
    const isValid = open === null && merged.every((rule) => user.change(rule) === null);
    return isValid ? user : null;
  }

  /** A copy of `digests`, in the order in which they were added. */
  get passwords(): readonly string[] {
    return [...this.digests];
  }

  copy(options: UserOptions): User {
    return User.parse(this.name, this.toString(), options) as User;
  }

  /**
   * Applies a rule of ACL SETUSER. Passwords must be digests (`#`, `!`); see `withDigest`.
   * @returns the reason why the rule is invalid, or null.
   */
  change(rule: string): string | null {
    this.known = null;
    const word = rule.toLowerCase();
    const settings = word === "reset" ? new User(this.name, this.options) : keywords.get(word)?.();
    if (settings !== undefined) {
      Object.assign(this, settings);
      return null;
    }
    if (rule.startsWith("#")) return this.addPassword(rule.slice(1));
    if (rule.startsWith("!")) return this.removePassword(rule.slice(1));
    if (rule.startsWith("(") && rule.endsWith(")")) return this.addSelector(rule.slice(1, -1));
    return changeSelector(this.root, rule);
  }

  private addPassword(digest: string): string | null {
    if (!/^[0-9a-f]{64}$/.test(digest)) return badHash;
    this.digests.add(digest);
    this.nopass = false;
    return null;
  }

  private removePassword(digest: string): string | null {
    return this.digests.delete(digest) ? null : noPassword;
  }

  /** @param rules - The text between the parentheses. */
  private addSelector(rules: string): string | null {
    const selector = this.newSelector();
    for (const rule of rules.split(" ").filter((word) => word !== "")) {
      // In the stored text, such a rule would end the selector early.
      const refusal = rule.endsWith(")") ? syntaxError : changeSelector(selector, rule);
      if (refusal !== null) return refusal;
    }
    this.selectors.push(selector);
    return null;
  }

  /** True if no command, database, key or channel is forbidden. */
  get unrestricted(): boolean {
    this.known ??= [this.root, ...this.selectors].some((selector) => selector.unrestricted);
    return this.known;
  }

  /**
   * Returns null if the command may run, otherwise the most informative denial among all selectors.
   * @param db - The selected database, or `noDatabase`.
   */
  denial(access: CommandAccess, args: Args, db: number): Denial | null {
    let found = this.root.denial(access, args, db);
    for (let n = 0; found !== null && n < this.selectors.length; n++) {
      const other = this.selectors[n].denial(access, args, db);
      if (other === null || isBetter(other, found)) found = other;
    }
    return found;
  }

  /** The SORT option that this user may not use because it reads arbitrary keys, or null. */
  deniedOption(access: CommandAccess, args: Args, db: number): string | null {
    const option = access.rules.readsOtherKeys?.(args) ?? null;
    return option === null || this.allowsOnAllKeys(access, args, db) ? null : option;
  }

  /** True if one selector both allows the command and may read all keys. */
  allowsOnAllKeys(access: CommandAccess, args: Args, db: number): boolean {
    return [this.root, ...this.selectors].some(
      (selector) => selector.allowsAllKeys(reads) && selector.denial(access, args, db) === null,
    );
  }

  /**
   * True if one selector allows the command, and every key that starts with one of the prefixes.
   * The keys of a search index are in database 0, whichever database the client has selected.
   * @param need - `reads`, `writes` or both.
   */
  allowsPrefixes(access: CommandAccess, args: Args, prefixes: readonly string[], need: number) {
    return [this.root, ...this.selectors].some(
      (selector) =>
        selector.denial(access, args, 0) === null &&
        prefixes.every((prefix) => selector.allowsPrefix(prefix, need)),
    );
  }

  /** True if the user may run the command with this id on some keys that it may not read. */
  writesUnreadableKeys(id: number): boolean {
    const all = [this.root, ...this.selectors];
    if (all.some((selector) => selector.allowsAllKeys(reads))) return false;
    return all.some(
      ({ commands, firstArguments, keys }) =>
        (commands[id] === 1 || firstArguments.has(id)) &&
        keys.some(({ allows }) => allows === writes),
    );
  }

  /** True if the user has any kind of access to the key. */
  allowsName(key: Buffer): boolean {
    return [this.root, ...this.selectors].some((selector) => selector.allowsName(key));
  }

  allowsChannel(name: Buffer, isPattern: boolean): boolean {
    return [this.root, ...this.selectors].some((each) => each.allowsChannel(name, isPattern));
  }

  get flags(): readonly string[] {
    const flags = [this.enabled ? "on" : "off", this.nopass ? "nopass" : "", this.payloadFlag];
    return flags.filter((flag) => flag !== "");
  }

  /** The rules that create this user, as ACL LIST shows them. */
  toString(): string {
    const passwords = this.passwords.map((digest) => `#${digest}`);
    const selectors = this.selectors.map((selector) => `(${selectorRules(selector)})`);
    return [...this.flags, ...passwords, selectorRules(this.root), ...selectors].join(" ");
  }
}

function isBetter(one: Denial, other: Denial): boolean {
  const a = denials[one.reason];
  const b = denials[other.reason];
  return a > b || (a === b && one.at > other.at);
}

/**
 * Joins the words of each selector: `(~a`, `+get)` becomes `(~a +get)`. `open` is the first word of
 * a selector without its closing parenthesis, or null if there is none.
 */
export function mergeSelectors(words: readonly string[]): {
  readonly merged: readonly string[];
  readonly open: string | null;
} {
  const merged: string[] = [];
  for (let first = 0; first < words.length;) {
    let last = first;
    if (words[first].startsWith("("))
      while (last < words.length && !words[last].endsWith(")")) last++;
    if (last === words.length) return { merged, open: words[first] };
    merged.push(words.slice(first, last + 1).join(" "));
    first = last + 1;
  }
  return { merged, open: null };
}

/** Replaces a password with its digest: `>` becomes `#`, `<` becomes `!`. */
export function withDigest(rule: string, sha256: Sha256): string {
  if (!/^[<>]/.test(rule)) return rule;
  const digest = sha256(Buffer.from(rule.slice(1), "latin1")).toString("hex");
  return `${rule.startsWith(">") ? "#" : "!"}${digest}`;
}
