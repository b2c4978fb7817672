/**
 * Lists and changes the audit rules of one group. Hazard: an operator must not be able to change
 * what a client may do, so only disabled users are touched, and only their key patterns.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import { reads, writes } from "../../../state/acl/access.ts";
import { isAuditRule, keyPatternsOf, rulePrefix } from "../../../state/acl/audit-rules.ts";
import { KeyPattern } from "../../../state/acl/patterns.ts";
import { isBlank } from "../../../state/acl/selector-rules.ts";
import { User } from "../../../state/acl/user.ts";
import type { UserChange, UserDirectory } from "../../../stored-settings/users.ts";

/** Patterns have one character per byte. If neither kind of access is set, they are removed. */
export interface RuleChange {
  readonly users: string;
  readonly keys: readonly string[];
  readonly reads: boolean;
  readonly writes: boolean;
}

const patternsMax = 500;
const patternBytesMax = 1024;

const refused = (why: string) => new StrongroomError("AUDIT_RULE_REFUSED", why);

export function listPatterns({ auditRules }: UserDirectory) {
  return auditRules.patterns.map(({ users, keys }) => ({
    users: users.text,
    keys: keys.text,
    reads: (keys.allows & reads) !== 0,
    writes: (keys.allows & writes) !== 0,
  }));
}

/** @throws AUDIT_RULE_REFUSED. */
export function checkChange({ users, keys }: RuleChange): void {
  const isUnfit = (text: string) => text === "" || text.length > patternBytesMax || isBlank(text);
  if (keys.length === 0 || [users, ...keys].some(isUnfit))
    throw refused("a pattern needs 1 to 1,024 bytes without whitespace; use ? to match a space");
}

/** The user that stores a rule after the change, or null if none is needed. */
function changed(before: User | undefined, change: RuleChange): User | null {
  if (before !== undefined && !isAuditRule(before))
    throw refused(`an ACL user who can log in is named ${rulePrefix}${change.users}; rename it`);
  const allows = (change.reads ? reads : 0) | (change.writes ? writes : 0);
  const present = before === undefined ? [] : keyPatternsOf(before);
  const kept = present.filter(({ text }) => !change.keys.includes(text));
  // Adding never records less than before.
  const widened = (text: string): number =>
    present.reduce((all, one) => all | (one.text === text ? one.allows : 0), allows);
  const added = allows === 0 ? [] : change.keys.map((text) => new KeyPattern(text, widened(text)));
  const rules = new Set([...kept, ...added].map(({ rule }) => rule).sort());
  if (rules.size > patternsMax) throw refused(`a rule can have ${patternsMax} key patterns`);
  const user = before?.copy({ openChannels: false }) ?? new User(rulePrefix + change.users);
  // No pattern may follow a star, and the others must outlive its removal.
  const words = [...rules].map((rule) => (rule === "~*" ? "(~*)" : rule));
  for (const word of ["resetkeys", "clearselectors", ...words])
    if (user.change(word) !== null) throw refused("a key pattern is not valid in an ACL rule");
  const hasOtherUse = user.passwords.length > 0 || user.nopass;
  return rules.size > 0 || hasOtherUse ? user : null;
}

/** @throws AUDIT_RULE_REFUSED; CommandError if the node does not accept writes. */
export function changeRule(users: UserDirectory, change: RuleChange): Promise<UserChange[]> {
  const name = rulePrefix + change.users;
  return users.update(() => {
    const before = users.get(name);
    const after = changed(before, change);
    return String(after) === String(before ?? null) ? {} : { users: new Map([[name, after]]) };
  });
}
