/**
 * Writes client events to the audit log. Hazard: user data in the log. Client names, arguments and
 * error texts are therefore left out, and commands appear with their name from the command table.
 * @module
 */

import { type Audit, type AuditEvent, failureIn, placeOf } from "../../audit/event.ts";
import type { User } from "../../state/acl/user.ts";
import type { Call, ClientConnection, TableEntry } from "./context.ts";

/** Receives the text of the error reply; null if the command succeeded. */
export type AuditOutcome = (error: string | null) => void;

/** @param user - Null if no user has logged in. */
function sourceOf(client: ClientConnection, user: User | null = userOf(client)) {
  return {
    who: `client ${client.id}`,
    ...(user === null ? {} : { user: user.name }),
    ...(client.transport.unix ? { from: "unix" } : placeOf(client.address)),
  };
}

function userOf({ session }: ClientConnection): User | null {
  return session.authenticated ? session.user : null;
}

export class ClientAudit {
  private readonly audit: Audit;
  /** Records successful logins, too. */
  private readonly logins: boolean;

  constructor(audit: Audit, logins: boolean) {
    this.audit = audit;
    this.logins = logins;
  }

  /** @param user - Undefined for an unknown name, which may be a mistyped password. */
  login(client: ClientConnection, user: User | undefined, error: string | null): void {
    if (error === null && !this.logins) return;
    const source = sourceOf(client, user ?? null);
    this.audit.note({ event: "login", what: "auth", ...failureIn(error), ...source });
  }

  /** Protected mode refused a connection. */
  denied(address: string): void {
    this.audit.note({ event: "login", what: "connect", code: "DENIED", ...placeOf(address) });
  }

  /** Records an audited write and its outcome. */
  wrote(client: ClientConnection, record: AuditEvent): void {
    this.audit.note({ ...record, ...sourceOf(client) });
  }

  /** Records a command that was refused before it ran. */
  refused(client: ClientConnection, { name, server, spec }: TableEntry, error: string): void {
    if (server?.audited === undefined && spec?.audited === undefined) return;
    this.audit.note({ event: "command", what: name, ...failureIn(error), ...sourceOf(client) });
  }

  /** Prepares a server command's record from its arguments. Returns null if it is not audited. */
  begins({ name, server }: TableEntry, call: Omit<Call, "reply">): AuditOutcome | null {
    if (server?.audited === undefined) return null;
    const found = server.audited(call);
    const detail = found === null ? {} : { detail: found };
    const event = { event: "command", what: name, ...sourceOf(call.client), ...detail } as const;
    return (error) => this.audit.note({ ...event, ...failureIn(error) });
  }
}
