/**
 * Records the clients that keep receiving keys or values without sending commands. Otherwise a
 * search of the audit log would miss a MONITOR or a Redis replica that began before its period, or
 * before the rule.
 * @module
 */
import { repeatMs } from "../../../audit/access/rule-lines.ts";
import type { AuditRules } from "../../../state/acl/audit-rules.ts";
import type { ServerContext } from "../context.ts";
import type { Session } from "../session.ts";

/** A search looks back by `repeatMs`, and a line follows its access by a few seconds. */
const intervalMs = repeatMs - 60_000;

function commandsOf({ monitor, replica, channels, patterns, tracking }: Session): string[] {
  return [
    monitor && "monitor",
    replica !== null && "psync",
    channels.size > 0 && "subscribe",
    patterns.size > 0 && "psubscribe",
    tracking !== null && "client|tracking",
  ].filter((name) => name !== false);
}

export class LastingAccess {
  private rules: AuditRules | null = null;
  private notedMs = 0;

  /** Call about once a second. */
  check({ users, clients, table, access, host }: ServerContext): void {
    const rules = users.auditRules;
    const nowMs = host.clock.monotonicMs();
    if (rules.patterns.length === 0) return;
    if (rules === this.rules && nowMs - this.notedMs < intervalMs) return;
    this.rules = rules;
    this.notedMs = nowMs;
    for (const client of clients.values())
      for (const name of commandsOf(client.session)) {
        const entry = table.byName(name);
        if (entry !== null) access.continues(client, entry);
      }
  }
}
