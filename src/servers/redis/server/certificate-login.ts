/**
 * Logs a new connection in as the user that its certificate names (`tls-auth-clients-user`). If
 * there is no such enabled user, it continues like a connection without a certificate.
 * @module
 */
import { describe } from "../client-info.ts";
import type { ClientConnection, ServerContext } from "../context.ts";

/** A client's certificate, which an authority of the port has issued. */
interface ClientCertificate {
  readonly serialNumber: string;
  names(field: "CN" | "URI"): string[];
}

export function loginWithCertificate(
  server: ServerContext,
  client: ClientConnection,
  read: () => ClientCertificate | null,
): void {
  const field = server.settings.get("tls-auth-clients-user");
  if (field !== "CN" && field !== "URI") return;
  const certificate = read();
  if (certificate === null) return;
  const { users, audit } = server;
  // User names have one character per byte.
  const names = certificate.names(field).map((name) => Buffer.from(name).toString("latin1"));
  const user = names.map((name) => users.enabled(name)).find((one) => one !== null);
  const named = user ?? names.map((name) => users.get(name)).find((one) => one !== undefined);
  audit.certificateLogin(client, named, certificate.serialNumber, user !== undefined);
  if (user !== undefined) {
    client.session.user = user;
    client.session.usesCertificate = true;
    client.session.authenticated = true;
    client.refresh();
  } else if (names.length > 0) {
    const refusal = { reason: "tls-cert", context: "toplevel", object: "" } as const;
    const line = describe({ server, client: null }, client);
    server.aclLog.note({ ...refusal, user: names[names.length - 1] }, line, server.nowMs);
  }
}
