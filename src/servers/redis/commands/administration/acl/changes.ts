/**
 * Reports the changes that ACL SETUSER and ACL DELUSER have made. Hazard: audit rules are listed as
 * users, so a tool that removes all users whom it does not know ends the auditing unnoticed.
 * @module
 */
import { isAuditRule, keyPatternsOf } from "../../../../../state/acl/audit-rules.ts";
import type { User } from "../../../../../state/acl/user.ts";
import type { UserChange } from "../../../../../stored-settings/users.ts";
import { subjectOfChange } from "../../../audit.ts";
import type { Call } from "../../../context.ts";

const records = (user: User | null): boolean =>
  user !== null && isAuditRule(user) && keyPatternsOf(user).length > 0;

export function reportChanges({ server, audit }: Call, changes: readonly UserChange[]): void {
  audit?.about(changes.map(subjectOfChange));
  alarmIfRuleEnded(server, changes);
}

export function alarmIfRuleEnded(server: Call["server"], changes: readonly UserChange[]): void {
  const { length } = changes.filter(({ before, after }) => records(before) && !records(after));
  if (length > 0) server.engine.observers.alarm("audit-rule-deleted", `${length} rule(s)`);
}
