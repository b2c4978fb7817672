/**
 * The addresses and credentials for one etcd. Hazard: no etcd is trusted, so credentials are never
 * shared between them, and one etcd cannot log in to another.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import type { Settings } from "../../setup/resolve.ts";

export interface EtcdAccess {
  /** The prefix of the settings, for error messages. */
  readonly name: string;
  readonly endpoints: readonly string[];
  /** Paths of PEM files. */
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly user: string | undefined;
  readonly password: string | undefined;
}

export function etcdAccess(settings: Settings, name: "etcd" | "directory-etcd"): EtcdAccess {
  return {
    name,
    endpoints: settings[name],
    ca: settings[`${name}-ca`],
    cert: settings[`${name}-cert`],
    key: settings[`${name}-key`],
    user: settings[`${name}-user`],
    password: settings[`${name}-password`],
  };
}

function invalid(text: string): never {
  throw new StrongroomError("CONFIG_INVALID", text);
}

/** @throws CONFIG_INVALID for settings that cannot work, or that would have no effect. */
export function checkEtcdAccess({ name, endpoints, ca, cert, key, user, password }: EtcdAccess) {
  for (const url of endpoints)
    if (!/^https?:\/\/[^/\s@]+$/.test(url) || !URL.canParse(url))
      invalid(`${name} must be http(s)://HOST:PORT; repeat the setting for each member`);
  if ((user === undefined) !== (password === undefined))
    invalid(`${name}-user and ${name}-password must be used together`);
  if ((cert === undefined) !== (key === undefined))
    invalid(`${name}-cert and ${name}-key must be used together`);
  const hasFiles = ca !== undefined || cert !== undefined;
  if (endpoints.length === 0 && (hasFiles || user !== undefined))
    invalid(`${name}-ca, ${name}-cert and ${name}-user have no effect without the etcd's URL`);
  if (hasFiles && !endpoints.some((url) => url.startsWith("https:")))
    invalid(`${name}-ca and ${name}-cert have no effect with http://: write ${name} as https://…`);
  if (ca === undefined && endpoints.some((url) => url.startsWith("https:")))
    invalid(
      `${name}-ca is needed with https://, because the default authorities are not trusted for ` +
        "etcd. Set it to the PEM file of the authority that has issued etcd's certificates",
    );
}
