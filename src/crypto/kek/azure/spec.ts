/**
 * Parses `azure:https://NAME.vault.azure.net/keys/KEY?…`, the name of a key in Azure Key Vault or a
 * Managed HSM. Names with a version are refused, because new wrapped keys would still use the old
 * version after a rotation. See docs/operations/key-services.md.
 * @module
 */
import { checkParameters, endpointIn, fileIn, type Refuse, refuserOf } from "../parameters.ts";

export interface AzureSpec {
  /** `https://NAME.vault.azure.net`: the name of the vault in requests and tokens. */
  readonly vaultUrl: string;
  readonly key: string;
  /** An alternative https address for requests; null to use the vault's own. */
  readonly endpoint: string | null;
  /** PEM file with trusted CA certificates; null to use the system's. */
  readonly caFile: string | null;
  /** Stored with each wrapped key: `azure:NAME.vault.azure.net/keys/KEY`. */
  readonly id: string;
}

const hostForm = /^[a-z0-9][a-z0-9-]{0,62}(\.[a-z0-9-]{1,40}){2,5}$/;
const pathForm = /^\/keys\/([0-9A-Za-z-]{1,127})$/;
const parameters: readonly string[] = ["ca", "endpoint"];

const refuse: Refuse = refuserOf("azure");

/** @throws KEK_SPEC_INVALID, which describes the problem without quoting the spec. */
export function parseAzureSpec(text: string): AzureSpec {
  const url = URL.canParse(text) ? new URL(text) : refuse("needs the URL of a key");
  const { host, pathname, searchParams: query } = url;
  if (url.username !== "" || url.password !== "") refuse("the URL must not contain credentials");
  if (url.hash !== "") refuse("the URL must not contain a fragment");
  if (url.protocol !== "https:" || !hostForm.test(host) || /^[\d.]+$/.test(host))
    refuse("needs https://NAME.vault.azure.net or https://NAME.managedhsm.azure.net");
  const key = pathForm.exec(pathname)?.[1];
  if (key === undefined) refuse("the path must be /keys/KEY, without a version");
  checkParameters(query, parameters, refuse);
  const endpoint = endpointIn(query, refuse);
  // The SDK only sends tokens over https.
  if (endpoint?.protocol === "http:") refuse("endpoint must be https");
  const id = `azure:${host}/keys/${key}`;
  if (id.length > 240) refuse("the name is too long");
  return {
    vaultUrl: url.origin,
    key,
    endpoint: endpoint?.origin ?? null,
    caFile: fileIn(query, "ca", refuse),
    id,
  };
}
