/**
 * Parses `vault:https://HOST:PORT/MOUNT/KEY?…` and `openbao:…`, the name of a Transit key. The last
 * part of the path is the key, the rest is the mount. The name contains no secret. See
 * docs/operations/keks.md.
 * @module
 */
import { checkParameters, fileIn, isGuarded, type Refuse, refuserOf } from "../parameters.ts";

type VaultAuth = "token" | "approle" | "kubernetes" | "jwt";

export interface VaultSpec {
  /** `vault` or `openbao`: they only differ in the names of environment variables. */
  readonly provider: string;
  /** Origin of the service. */
  readonly origin: string;
  readonly mount: string;
  readonly key: string;
  /** Key version to wrap with; null for the latest. */
  readonly version: number | null;
  readonly namespace: string | null;
  /** PEM file with trusted CA certificates. */
  readonly caFile: string | null;
  readonly auth: VaultAuth;
  readonly authMount: string;
  /** Role id of AppRole, or role name. */
  readonly role: string | null;
  readonly tokenFile: string | null;
  readonly secretIdFile: string | null;
  readonly jwtFile: string | null;
  /** Stored with each wrapped key: `transit:HOST:PORT/[NAMESPACE/]MOUNT/KEY`. */
  readonly id: string;
}

const auths: readonly VaultAuth[] = ["token", "approle", "kubernetes", "jwt"];
const parameters: readonly string[] = [
  ...["namespace", "ca", "version", "auth", "auth-mount", "role"],
  ...["token-file", "secret-id-file", "jwt-file", "id"],
];
/** Valid path segments: no escapes and no dot segments. */
const segment = /^(?!\.\.?$)[\w.-]{1,128}$/;

/** @throws KEK_SPEC_INVALID, which describes the problem without quoting the spec. */
export function parseVaultSpec(provider: string, text: string): VaultSpec {
  const refuse: Refuse = refuserOf(provider);
  const url = URL.canParse(text) ? new URL(text) : refuse("needs a URL");
  const { pathname, searchParams: query } = url;
  if (url.username !== "" || url.password !== "") refuse("the URL must not contain credentials");
  if (url.hash !== "") refuse("the URL must not contain a fragment");
  if (!isGuarded(url)) refuse("the URL must be https, or http to a loopback address");
  checkParameters(query, parameters, refuse);
  const path = pathname.split("/").slice(1);
  if (path.length < 2 || !path.every((part) => segment.test(part)))
    refuse("the path must be /MOUNT/KEY");
  const mount = path.slice(0, -1).join("/");
  const key = path.at(-1) as string;
  const auth = auths.find((name) => name === (query.get("auth") ?? "token"));
  if (auth === undefined) refuse(`auth must be one of ${auths.join(", ")}`);
  const namespace = pathOf(query, "namespace", refuse);
  const place = [url.host, ...(namespace === null ? [] : [namespace]), mount, key].join("/");
  return {
    provider,
    origin: url.origin,
    mount,
    key,
    namespace,
    auth,
    version: versionOf(query, refuse),
    caFile: fileIn(query, "ca", refuse),
    authMount: pathOf(query, "auth-mount", refuse) ?? auth,
    role: query.get("role"),
    tokenFile: fileIn(query, "token-file", refuse),
    secretIdFile: fileIn(query, "secret-id-file", refuse),
    jwtFile: fileIn(query, "jwt-file", refuse),
    id: idOf(query, refuse) ?? `transit:${place}`,
  };
}

function pathOf(query: URLSearchParams, name: string, refuse: Refuse): string | null {
  const path = query.get(name);
  if (path === null) return null;
  const parts = path.replace(/^\/|\/$/g, "").split("/");
  return parts.every((part) => segment.test(part))
    ? parts.join("/")
    : refuse(`${name} is not valid`);
}

function versionOf(query: URLSearchParams, refuse: Refuse): number | null {
  const text = query.get("version");
  if (text === null) return null;
  return /^[1-9]\d{0,8}$/.test(text)
    ? Number(text)
    : refuse("version must be a number, at least 1");
}

/** The id stored in keys that were wrapped before the service changed its address. */
function idOf(query: URLSearchParams, refuse: Refuse): string | null {
  const id = query.get("id");
  if (id === null) return null;
  return /^transit:[\x21-\x7e]{1,240}$/.test(id) ? id : refuse("id must begin with transit:");
}

/**
 * The possible names of an environment variable. OpenBao's own name comes first, because both
 * products accept the VAULT_ names.
 */
export function variableNames(provider: string, name: string): string[] {
  return provider === "openbao" ? [`BAO_${name}`, `VAULT_${name}`] : [`VAULT_${name}`];
}
