/**
 * Tells the operator what a restore has withheld. Only the command's output has these names, as
 * that of ACL LIST does.
 * @module
 */
import type { LaterChanges } from "../../stored-settings/restored.ts";
import { shortened } from "../../stored-settings/startup/report.ts";
import { printable } from "../client/format.ts";

const labels: Readonly<Record<keyof LaterChanges, string>> = {
  disabledUsers: "users who were deleted or disabled later, and are disabled",
  revokedPasswords: "users without the passwords that were revoked later",
  narrowedUsers: "users with their later, narrower permissions",
  accessKeys: "access keys that stay deleted",
  parameters: "parameters with their later, safer values",
  auditRules: "audit rules that were added or extended later",
  returningPermissions: "CHECK these users, whose permissions of that time are back",
};

/** The names as printable text, by kind. */
export function readableChanges(changes: LaterChanges | undefined): Record<string, string[]> {
  const kinds = Object.keys(labels) as (keyof LaterChanges)[];
  return Object.fromEntries(kinds.map((kind) => [kind, changes?.[kind].map(printable) ?? []]));
}

export function laterChangeLines(changes: LaterChanges | undefined): string[] {
  const names = readableChanges(changes);
  const lines = Object.entries(labels)
    .filter(([kind]) => names[kind].length > 0)
    .map(([kind, label]) => `  ${label}: ${shortened(names[kind]).join(", ")}`);
  if (changes?.revokedPasswords.includes("default") && !changes.disabledUsers.includes("default"))
    lines.push("  To log in as default, set a new requirepass, or a new password in its line.");
  if (changes && [...changes.disabledUsers, ...changes.narrowedUsers].includes("default"))
    lines.push("  If no user can administer it, see docs/operations/restore.md#later-revocations.");
  return lines;
}
