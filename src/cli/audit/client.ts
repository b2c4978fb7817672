/**
 * Calls the methods of audit.proto. The client code is loaded only here, so that other commands
 * start faster.
 * @module
 */
import type { AuditClient } from "../../servers/admin/audit/client.ts";
import { type Options, targetOf } from "../admin/target.ts";
import type { CliContext } from "../context.ts";

/** @throws ADMIN_NOT_RUNNING, CONFIG_INVALID, CONFIG_UNREADABLE. */
export async function auditClientOf(context: CliContext, options: Options): Promise<AuditClient> {
  const target = targetOf(context, options);
  const { connectAudit } = await import("../../servers/admin/audit/client.ts");
  return connectAudit(target);
}

/** Escapes what could control a terminal. @param text - One character per byte, or Unicode. */
export function printable(text: string): string {
  return text.replace(
    /\p{C}/gu,
    (one) => `\\x${one.codePointAt(0)?.toString(16).padStart(2, "0")}`,
  );
}
