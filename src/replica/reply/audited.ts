/**
 * Reports writes that delete or swap whole databases to the audit log, with their outcome. The
 * outcome is known only when a write is applied, because a full disk may refuse it later.
 * @module
 */
import { type AuditEvent, failureIn } from "../../audit/event.ts";
import type { Reply } from "../../resp/reply.ts";
import { discardReply } from "../../state/machine/discard.ts";
import type { Client, QueuedCommand } from "../api/engine-api.ts";
import type { AuditedWrite, PendingBatch } from "../propose/pending-batch.ts";

type Candidate = Pick<QueuedCommand, "spec" | "db">;

export function isAudited(write: Candidate): write is AuditedWrite {
  return write.spec?.audited !== undefined;
}

/** @param error - Text of the error reply; null if the write succeeded. */
export function recordOf({ spec, db }: AuditedWrite, error: string | null): AuditEvent {
  const detail = spec.audited === "database" ? { detail: { db } } : {};
  return { event: "command", what: spec.name, ...failureIn(error), ...detail };
}

/** Wraps the reply of an audited write, to pass the outcome to `client.audited`. */
export function withAuditedOutcome(client: Client, write: AuditedWrite, reply: Reply): Reply {
  return {
    ...discardReply,
    ok: () => {
      client.audited?.(recordOf(write, null));
      reply.ok();
    },
    error: (text) => {
      client.audited?.(recordOf(write, text));
      reply.error(text);
    },
  };
}

/** The audited writes at one place of a batch. A transaction may contain several. */
export function auditedAt(batch: PendingBatch, ordinal: number): AuditedWrite[] {
  const single = batch.audited.get(ordinal);
  if (single !== undefined) return [single];
  const commands: readonly Candidate[] = batch.transactions.get(ordinal)?.commands ?? [];
  return commands.filter(isAudited);
}
