/**
 * Creates the Azure clients of one key when they are first needed. Retries and redirects are off,
 * and responses that are not from Key Vault are rejected. All operations run in the service: with
 * the public key, the SDK would do some of them locally, and would refuse an expired key that the
 * service still allows for unwrapping. See the Azure Key Vault REST API, Keys.
 * @module
 */

import type { DefaultAzureCredential } from "@azure/identity";
import type { CryptographyClient, KeyClient, KeyClientOptions } from "@azure/keyvault-keys";
import { StrongroomError } from "../../../base/errors.ts";
import { ServiceAgents } from "../../../platform/net/agents.ts";
import { certificatesIn } from "../../../platform/net/authorities.ts";
import { usedCertificates } from "../../../platform/net/expiry.ts";
import { loadSdk } from "../../../platform/process/sdks.ts";
import { readVariable } from "../../../platform/process/variables.ts";
import { authoritiesAt } from "../authorities.ts";
import type { KekDeps } from "../deps.ts";
import { readCertificates, takeSecret } from "../secrets.ts";
import type { AzureSpec } from "./spec.ts";

/**
 * Maximum number of cached clients, one for each key version. A corrupted wrapped key may contain
 * any version.
 */
const clientsMax = 16;

type Policy = NonNullable<KeyClientOptions["additionalPolicies"]>[number]["policy"];
type Identity = typeof import("@azure/identity");
type Credential = Pick<DefaultAzureCredential, "getToken">;

export interface AzureClients {
  /** Reads the properties of the key. */
  readonly keys: KeyClient;
  /** Encrypts and decrypts with one version of the key. */
  version(version: string): CryptographyClient;
  /** Closes the connections. */
  close(): void;
}

/** @throws KEK_DRIVER_MISSING; KEK_CREDENTIALS if `ca` cannot be read. */
export async function loadAzure(spec: AzureSpec, deps: KekDeps): Promise<AzureClients> {
  const missing = "KEK_DRIVER_MISSING";
  const sdk = await loadSdk("@azure/keyvault-keys", missing, () => import("@azure/keyvault-keys"));
  const ids = await loadSdk("@azure/identity", missing, () => import("@azure/identity"));
  const authorities = await authoritiesAt(deps.volumes, spec.caFile);
  const agents = new ServiceAgents({ environment: deps.environment, ...authorities });
  const transport = {
    retryOptions: { maxRetries: 0 },
    redirectOptions: { maxRetries: 0 },
    // Never used, because `agentPolicy` overrides it. Without it, the SDK would parse the proxy
    // variables itself, and fail on an address without a scheme.
    proxyOptions: { host: "http://unused.invalid", port: 1 },
    additionalPolicies: [{ policy: agentPolicy(agents), position: "perRetry" as const }],
  };
  const credential = await credentialOf(ids, transport, deps);
  const options: KeyClientOptions = {
    ...transport,
    additionalPolicies: [
      { policy: lastPolicy(spec), position: "perRetry" },
      ...transport.additionalPolicies,
    ],
  };
  const made = new Map<string, CryptographyClient>();
  return {
    keys: new sdk.KeyClient(spec.vaultUrl, credential, options),
    version(version) {
      const known = made.get(version);
      if (known !== undefined) return known;
      if (made.size >= clientsMax) made.clear();
      const name = { name: spec.key, vaultUrl: spec.vaultUrl, version };
      // Without the key material, the SDK cannot run operations locally.
      const id = `${spec.vaultUrl}/keys/${spec.key}/${version}`;
      const key = { id, name: spec.key, properties: name };
      const client = new sdk.CryptographyClient(key, credential, options);
      made.set(version, client);
      return client;
    },
    close: () => agents.destroy(),
  };
}

/**
 * Reads a service principal's secret from the environment and then removes it from there. If there
 * is none, the SDK uses its default credentials.
 */
async function credentialOf(ids: Identity, transport: object, deps: KekDeps): Promise<Credential> {
  const { environment } = deps;
  const tenant = readVariable(environment, ["AZURE_TENANT_ID"]);
  const client = readVariable(environment, ["AZURE_CLIENT_ID"]);
  const authorityHost = readVariable(environment, ["AZURE_AUTHORITY_HOST"]);
  const secret = await takeSecret(deps, "AZURE_CLIENT_SECRET");
  // Do not ask Microsoft about a login service that the operator has configured.
  const authority = authorityHost === null ? {} : { authorityHost, disableInstanceDiscovery: true };
  const options = { ...transport, ...authority };
  if (tenant !== null && client !== null && secret !== null)
    return new ids.ClientSecretCredential(tenant, client, secret, options);
  const create = (): Credential => new ids.DefaultAzureCredential(options);
  const path = readVariable(environment, ["AZURE_CLIENT_CERTIFICATE_PATH"]);
  return path === null ? create() : followingCertificate(deps, path, create);
}

/** The SDK keeps the first certificate that it reads, so a renewal needs a new credential. */
function followingCertificate(
  { volumes }: KekDeps,
  path: string,
  create: () => Credential,
): Credential {
  let known: { readonly chain: string; readonly credential: Credential } | null = null;
  return {
    getToken: async (...all) => {
      const chain = certificatesIn(await readCertificates(volumes, path)).join("\n");
      if (chain !== "") usedCertificates.noteClient("Microsoft Entra ID", chain);
      if (known?.chain !== chain) known = { chain, credential: create() };
      return known.credential.getToken(...all);
    },
  };
}

/** Replaces the SDK's proxy support, which ignores `ca`. */
function agentPolicy(agents: ServiceAgents): Policy {
  return {
    name: "strongroomAgentPolicy",
    sendRequest(request, next) {
      request.agent = agents.forUrl(request.url);
      return next(request);
    },
  };
}

/** Runs shortly before a request is sent, after the token was bound to the vault's own name. */
function lastPolicy({ vaultUrl, endpoint }: AzureSpec): Policy {
  return {
    name: "strongroomLastPolicy",
    async sendRequest(request, next) {
      const { url } = request;
      if (endpoint !== null) request.url = endpoint + url.slice(vaultUrl.length);
      try {
        const response = await next(request);
        if (response.status === 200) checkAnswer(new URL(url).pathname, response.bodyAsText ?? "");
        return response;
      } finally {
        request.url = url;
      }
    },
  };
}

/** The SDK accepts any response body, and treats one without `value` as an invalid signature. */
function checkAnswer(path: string, text: string): void {
  let body: unknown;
  try {
    body = JSON.parse(text);
  } catch {
    body = null;
  }
  const { value } = Object(body) as { value?: unknown };
  const verified = !path.endsWith("/verify") || typeof value === "boolean";
  if (typeof body !== "object" || body === null || !verified)
    throw new StrongroomError("KEK_REFUSED", "the response is not from Key Vault");
}
