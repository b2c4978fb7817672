/**
 * Logs a new connection in as the user that its certificate names (`tls-auth-clients-user`). If
 * there is no such enabled user, it continues like a connection without a certificate.
 * @module
 */

import type { ClientConnection } from "../client-connection.ts";
import { describe } from "../client-info.ts";
import { loginByDefault, loginImplicitly } from "../connection/login.ts";
import type { ServerContext } from "../context.ts";

/** A client's certificate, which an authority of the port has issued. */
export interface ClientCertificate {
  readonly serialNumber: string;
  names(field: "CN" | "URI"): string[];
}

/** @returns a promise if the connection must wait for the decision. */
export function loginWithCertificate(
  server: ServerContext,
  client: ClientConnection,
  read?: () => ClientCertificate | null,
): Promise<void> | undefined {
  const field = read && server.settings.get("tls-auth-clients-user");
  if (field !== "CN" && field !== "URI") return loginByDefault(server, client);
  const certificate = read?.() ?? null;
  if (certificate === null) return loginByDefault(server, client);
  const { users, audit } = server;
  // User names have one character per byte.
  const names = certificate.names(field).map((name) => Buffer.from(name).toString("latin1"));
  const find = () => names.map((name) => users.enabled(name)).find((one) => one !== null);
  const record = (): void => {
    const user = find();
    const named = user ?? names.map((name) => users.get(name)).find((one) => one !== undefined);
    audit.certificateLogin(client, named, certificate.serialNumber, user !== undefined);
    client.session.usesCertificate = user !== undefined;
    if (user !== undefined || names.length === 0) return;
    const refusal = { reason: "tls-cert", context: "toplevel", object: "" } as const;
    const line = describe({ server, client: null }, client);
    server.aclLog.note({ ...refusal, user: names[names.length - 1] }, line, server.nowMs);
  };
  return loginImplicitly(server, client, () => find() ?? users.anonymous, record);
}
