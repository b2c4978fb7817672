/**
 * The rules that select which accesses to data the audit log records. A rule is a disabled ACL user
 * with a name such as `audit:*` or `audit:support-*`. The rest of its name is a pattern of users,
 * and its key patterns select the keys. Like any user, it is replicated, encrypted and backed up,
 * and Redis can load it. See docs/design/administration.md#the-audit-log.
 * @module
 */
import { readsAndWrites } from "./access.ts";
import { KeyPattern, NamePattern } from "./patterns.ts";
import type { User } from "./user.ts";

export const rulePrefix = "audit:";

/** A user who can log in is an ordinary one, whatever its name. */
export const isAuditRule = ({ name, enabled }: User): boolean =>
  name.startsWith(rulePrefix) && !enabled;

/** One key pattern of a rule. */
interface AuditPattern {
  readonly users: NamePattern;
  readonly keys: KeyPattern;
}

const everyKey = new KeyPattern("*", readsAndWrites);
const cachedUsersMax = 10_000;

export function keyPatternsOf(rule: User): KeyPattern[] {
  return [rule.root, ...rule.selectors].flatMap(({ allKeys, keys }) => (allKeys ? everyKey : keys));
}

/** True if the pattern matches the name `buffer[start, end)`. Here, a star matches "" too. */
export function selects(pattern: NamePattern, buffer: Buffer, start: number, end: number): boolean {
  return pattern.text === "*" || pattern.matches(buffer, start, end);
}

/** The rules at one time. */
export class AuditRules {
  readonly patterns: readonly AuditPattern[];
  /** The key patterns of all rules. */
  readonly keys: readonly KeyPattern[];
  private readonly byUser = new Map<string, readonly KeyPattern[] | null>();

  constructor(users: readonly User[]) {
    this.patterns = users.filter(isAuditRule).flatMap((rule) => {
      const users = new NamePattern(rule.name.slice(rulePrefix.length));
      return keyPatternsOf(rule).map((keys) => ({ users, keys }));
    });
    this.keys = this.patterns.map(({ keys }) => keys);
  }

  /** The keys that are recorded for this user, or null if no rule selects the user. */
  keysOf(user: string): readonly KeyPattern[] | null {
    if (this.patterns.length === 0) return null;
    let found = this.byUser.get(user);
    if (found === undefined) {
      const name = Buffer.from(user, "latin1");
      const own = this.patterns.filter(({ users }) => selects(users, name, 0, name.length));
      found = own.length === 0 ? null : own.map(({ keys }) => keys);
      if (this.byUser.size >= cachedUsersMax) this.byUser.clear();
      this.byUser.set(user, found);
    }
    return found;
  }
}
