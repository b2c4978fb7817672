/**
 * Records the start of a node in its audit log.
 * @module
 */

import type { AuditEvent } from "../audit/event.ts";
import type { AuditLog } from "../audit/log.ts";
import type { AuditKeys } from "../audit/run.ts";
import type { NodeStatus } from "../replica/api/api.ts";

/**
 * Lets the node's keys sign the audit log, and records the start. Call before a client or an
 * operator can send a request.
 * @param about - The version of `serve`, or the process that embeds the node.
 */
export async function noteStart(
  auditLog: AuditLog | null,
  node: { auditKeys?(): AuditKeys },
  { nodeId, clusterId }: NodeStatus,
  about: Pick<AuditEvent, "who" | "from" | "detail">,
): Promise<void> {
  if (auditLog === null) return;
  auditLog.nodeId = nodeId;
  if (node.auditKeys !== undefined) auditLog.signWith(node.auditKeys());
  const detail = { ...about.detail, cluster: clusterId };
  auditLog.note({ event: "node", what: "start", ...about, detail });
  auditLog.followRules();
  await auditLog.confirmStart();
}
