/**
 * The settings that the server gets at its start, by Redis name.
 * @module
 */

import type { AclFile } from "../acl-file.ts";

export const tlsNames = ["tls-cert-file", "tls-key-file", "tls-ca-cert-file"] as const;

/** Paths of PEM files; "" for none. */
export type TlsPaths = Readonly<Record<(typeof tlsNames)[number], string>>;

export interface ServerOptions extends Partial<TlsPaths> {
  readonly maxclients?: number;
  /** Number of clients that the available descriptors allow. Limits `maxclients`. */
  readonly clientsMax?: number;
  readonly timeout?: number;
  readonly requirepass?: string;
  readonly aclFile?: AclFile;
  /** Without a password, accept only loopback and Unix socket clients. Default yes. */
  readonly "protected-mode"?: "yes" | "no";
  readonly "tcp-keepalive"?: number;
  readonly "enable-debug-command"?: "yes" | "no" | "local";
  readonly port?: number;
  readonly bind?: string;
  readonly unixsocket?: string;
  readonly "tls-port"?: number;
  readonly "tls-auth-clients"?: "yes" | "no" | "optional";
  readonly dir?: string;
  /** Reads the TLS files again. Throws if they cannot be used. */
  readonly renewTls?: (paths: TlsPaths) => void;
}
