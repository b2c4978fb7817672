/**
 * Decides what a restored database takes over from the end of its backup. Hazard: a restore would
 * otherwise let a deleted user or a leaked password read the data again, without the audit rules
 * that were added since. Nothing that was granted later is carried over, because an intruder may
 * have granted it.
 * @module
 */
import { isAuditRule, keyPatternsOf } from "../state/acl/audit-rules.ts";
import type { User } from "../state/acl/user.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import { accessKeyRows } from "./access-keys.ts";
import {
  credentialsOf,
  enabledState,
  grantsBeyond,
  isRiskier,
  loginGrant,
  permitsMore,
  withCredentials,
} from "./grants.ts";
import { parameterRows } from "./parameters.ts";
import { type Hasher, UserDirectory } from "./users.ts";

/** How the restored settings differ from those of the restored time. Names are latin1. */
export interface LaterChanges {
  /** The users who have been disabled or deleted, and stay disabled. */
  readonly disabledUsers: readonly string[];
  /** The users who lose a password, or `nopass`. */
  readonly revokedPasswords: readonly string[];
  /** The users who get their later, narrower permissions. */
  readonly narrowedUsers: readonly string[];
  /** The ids of the access keys that stay deleted. */
  readonly accessKeys: readonly string[];
  /** The parameters that get their later value, because it evicts or exposes less. */
  readonly parameters: readonly string[];
  /** The audit rules that are added or extended. */
  readonly auditRules: readonly string[];
  /** The users who get permissions back, because their later ones were not simply narrower. */
  readonly returningPermissions: readonly string[];
}

type TextRows = ReadonlyMap<string, string>;

function withLaterPatterns(rule: User, last: User | undefined): User {
  const extended = rule.copy({ openChannels: false });
  if (last !== undefined && isAuditRule(last))
    for (const pattern of keyPatternsOf(last)) extended.change(pattern.rule);
  return extended;
}

/** A deleted user is only disabled, so that one command can undo a deletion by mistake. */
function limitedTo(user: User, last: User | undefined): User {
  if (isAuditRule(user)) return withLaterPatterns(user, last);
  const isNarrowed = last !== undefined && permitsMore(user, last) && !permitsMore(last, user);
  const present = new Set(credentialsOf(last ?? user));
  const credentials = credentialsOf(user).filter((one) => present.has(one));
  const limited = withCredentials(isNarrowed ? last : user, credentials);
  limited.change(user.enabled && last?.enabled ? "on" : "off");
  return limited;
}

function deletedAccessKeys(restored: UserDirectory, last: UserDirectory): string[] {
  return restored.accessKeys.all.map(({ id }) => id).filter((id) => !last.accessKeys.get(id));
}

function saferParameters(restored: UserDirectory, last: UserDirectory): Map<string, string> {
  const safer = new Map<string, string>();
  for (const row of restored.rows.namesWith(parameterRows)) {
    const name = row.slice(parameterRows.length);
    const later = last.parameters.stored(name);
    if (later !== undefined && isRiskier(name, restored.parameters.stored(name) as string, later))
      safer.set(name, later);
  }
  return safer;
}

/**
 * @param restoredRows - The rows at the restored time.
 * @param lastRows - The rows at the end of the backup.
 * @returns the changes of the restored rows, and their summary.
 */
export function laterRevocations(
  restoredRows: TextRows,
  lastRows: TextRows,
  host: Hasher,
): { changes: RowChange[]; summary: LaterChanges } {
  const directoryOf = (all: TextRows) =>
    new UserDirectory({ all, change: async () => false, onChange() {} }, host);
  const restored = directoryOf(restoredRows);
  const last = directoryOf(lastRows);
  const users = restored.all.map((before) => ({
    name: before.name,
    before,
    after: limitedTo(before, last.get(before.name)),
  }));
  const changed = users.filter(({ before, after }) => String(before) !== String(after));
  const namesOf = (test: (before: User, after: User) => boolean): string[] =>
    changed.filter(({ before, after }) => test(before, after)).map(({ name }) => name);
  const newRules = last.all.filter((rule) => isAuditRule(rule) && !restored.get(rule.name));
  const accessKeys = deletedAccessKeys(restored, last);
  const parameters = saferParameters(restored, last);
  const ended = [
    ...changed.flatMap(({ before, after }) => grantsBeyond(before, after)),
    ...users
      .filter(({ name }) => !last.get(name))
      .map(({ name }) => loginGrant(name, enabledState)),
  ];
  const { rows } = restored;
  const changes = [
    ...changed.map(({ name, after }) => rows.change(name, String(after))),
    ...newRules.map((rule) => rows.change(rule.name, String(rule))),
    ...accessKeys.map((id) => rows.change(accessKeyRows + id, "")),
    ...restored.parameters.storing(parameters),
    ...restored.history.restoring(lastRows, ended),
  ];
  const summary = {
    disabledUsers: namesOf((before, after) => before.enabled && !after.enabled),
    revokedPasswords: namesOf(
      (before, after) => credentialsOf(after).length < credentialsOf(before).length,
    ),
    narrowedUsers: namesOf(permitsMore),
    accessKeys,
    parameters: [...parameters.keys()],
    auditRules: [...namesOf(isAuditRule), ...newRules.map(({ name }) => name)],
    returningPermissions: users
      .filter(({ name, after }) => after.enabled && permitsMore(after, last.get(name) ?? after))
      .map(({ name }) => name),
  };
  return { changes, summary };
}
