/**
 * The TLS files that the settings name for the node's ports.
 * @module
 */
import { type ConfiguredFiles, PortCertificates } from "../../platform/net/port-certificates.ts";
import { tlsRestrictions } from "../../platform/net/tls-restrictions.ts";
import type { Settings } from "../../setup/resolve.ts";

export function certificatePaths(
  settings: Settings,
  prefix: "tls" | "admin-tls",
): ConfiguredFiles | undefined {
  const cert = settings[`${prefix}-cert`];
  const key = settings[`${prefix}-key`];
  if (cert === undefined || key === undefined) return undefined;
  return { cert, key, ca: settings[`${prefix}-ca`], passphrase: settings["tls-key-file-pass"] };
}

const clientChecks = { yes: "required", optional: "optional", no: "none" } as const;

/** The files of the client, sentinel and SQS ports. */
export function clientPortCertificates(settings: Settings): PortCertificates | undefined {
  const paths = certificatePaths(settings, "tls");
  const clients = clientChecks[settings["tls-auth-clients"]];
  return paths && new PortCertificates(paths, { clients, restrictions: tlsRestrictions(settings) });
}
