/**
 * A KEK in Google Cloud KMS. `Encrypt` and `Decrypt` of a symmetric key receive the binding as
 * associated data, over REST. The ciphertext contains the key version, so existing DEKs can be
 * unwrapped as long as their version is enabled. CRC-32C detects corruption in transit in both
 * directions. The SDK's own retries are off, because they would ignore our time limits. Its errors
 * contain requests with tokens, so none is kept as a cause. See the Cloud KMS API v1
 * (CryptoKey.encrypt and decrypt) and docs/formats/kek-services.md.
 * @module
 */
import type { KeyManagementServiceClient } from "@google-cloud/kms";
import { StrongroomError } from "../../../base/errors.ts";
import { ServiceAgents } from "../../../platform/net/agents.ts";
import { loadSdk } from "../../../platform/process/sdks.ts";
import type { KekDeps } from "../deps.ts";
import { connectionFailure, withoutCause } from "../failures.ts";
import type { KekProvider } from "../provider.ts";
import { type KmsOperation, Lazy, RemoteKek, type RemoteKms } from "../remote.ts";
import type { Attempt, Failure } from "../retry.ts";
import { crc32c } from "./crc32c.ts";
import { gcpFailure } from "./errors.ts";
import { type GcpSpec, parseGcpSpec } from "./spec.ts";

const service = "google.cloud.kms.v1.KeyManagementService";
/** SDK methods without automatic retries. */
const unrepeated = { GetCryptoKey: null, Encrypt: null, Decrypt: null };
/** Algorithms that support associated data. */
const algorithms: readonly unknown[] = [
  "GOOGLE_SYMMETRIC_ENCRYPTION",
  "EXTERNAL_SYMMETRIC_ENCRYPTION",
];

type AuthClient = Awaited<ReturnType<KeyManagementServiceClient["auth"]["getClient"]>>;

/** @throws KEK_SPEC_INVALID. */
export function openGcp(rest: string, _scheme: string, deps: KekDeps): KekProvider {
  return new RemoteKek(new GcpKms(parseGcpSpec(rest), deps), deps);
}

class GcpKms implements RemoteKms {
  readonly id: string;
  readonly provider = "gcp";
  readonly #spec: GcpSpec;
  readonly #agents: ServiceAgents;
  readonly #client = new Lazy(() => this.#load());

  constructor(spec: GcpSpec, { environment }: KekDeps) {
    this.id = spec.id;
    this.#agents = new ServiceAgents({ environment });
    this.#spec = spec;
  }

  async examine({ signal }: Attempt): Promise<void> {
    const client = await this.#client.get();
    const [key] = await client.getCryptoKey({ name: this.#spec.name }, { signal });
    if (key.purpose !== "ENCRYPT_DECRYPT")
      throw new StrongroomError("KEK_UNSUITABLE", "it is not a symmetric encryption key");
    const { primary } = key;
    if (primary?.state !== "ENABLED")
      throw new StrongroomError("KEK_DISABLED", "its primary version is disabled");
    if (!algorithms.includes(primary.algorithm))
      throw new StrongroomError("KEK_UNSUITABLE", "its algorithm does not support associated data");
  }

  async wrap(dek: Uint8Array, binding: Uint8Array, { signal }: Attempt): Promise<Uint8Array> {
    const client = await this.#client.get();
    const request = {
      name: this.#spec.name,
      plaintext: dek,
      plaintextCrc32c: { value: crc32c(dek) },
      additionalAuthenticatedData: binding,
      additionalAuthenticatedDataCrc32c: { value: crc32c(binding) },
    };
    const [answer] = await client.encrypt(request, { signal });
    const { name, verifiedPlaintextCrc32c, verifiedAdditionalAuthenticatedDataCrc32c } = answer;
    const ciphertext = bytesOf(answer.ciphertext);
    if (ciphertext.length === 0) throw new StrongroomError("KEK_REFUSED", "no ciphertext");
    if (!String(name).startsWith(`${this.#spec.name}/cryptoKeyVersions/`))
      throw new StrongroomError("KEK_REFUSED", "the response came from another key");
    if (verifiedPlaintextCrc32c !== true || verifiedAdditionalAuthenticatedDataCrc32c !== true)
      throw corrupted("the request");
    checkSum(ciphertext, answer.ciphertextCrc32c, "the ciphertext");
    return ciphertext;
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array, { signal }: Attempt): Promise<Uint8Array> {
    const client = await this.#client.get();
    const request = {
      name: this.#spec.name,
      ciphertext: wrapped,
      ciphertextCrc32c: { value: crc32c(wrapped) },
      additionalAuthenticatedData: binding,
      additionalAuthenticatedDataCrc32c: { value: crc32c(binding) },
    };
    const [answer] = await client.decrypt(request, { signal });
    const plaintext = bytesOf(answer.plaintext);
    checkSum(plaintext, answer.plaintextCrc32c, "the plaintext");
    return plaintext;
  }

  judge(error: unknown, operation: KmsOperation): Failure {
    return gcpFailure(error, operation);
  }

  /** The old client stays usable for calls in progress. Its connections belong to `#agents`. */
  forgetCredentials(): void {
    this.#client.end(() => {});
  }

  close(): void {
    this.#client.end((client) => client.close());
    this.#agents.destroy();
  }

  async #load(): Promise<KeyManagementServiceClient> {
    const sdk = await loadSdk(
      "@google-cloud/kms",
      "KEK_DRIVER_MISSING",
      () => import("@google-cloud/kms"),
    );
    const { endpoint } = this.#spec;
    const address =
      endpoint === null
        ? {}
        : { apiEndpoint: endpoint.hostname, port: endpoint.port, protocol: endpoint.protocol };
    const client = new sdk.KeyManagementServiceClient({
      fallback: true,
      // Only RemoteKek retries.
      clientConfig: { interfaces: { [service]: { methods: unrepeated } } },
      ...address,
    });
    try {
      // Application Default Credentials. The environment only contains a path to them.
      await client.initialize();
      useAgents(await client.auth.getClient(), this.#agents);
    } catch (error) {
      const failure = connectionFailure(error);
      if (failure !== null) throw withoutCause(failure).error;
      throw new StrongroomError("KEK_CREDENTIALS", "no usable Google credentials were found");
    }
    return client;
  }
}

/**
 * The SDK sets its own agent on each request, which ignores the proxy variables, and it has no
 * option to change that. An interceptor runs later, and also sees the requests for access tokens.
 */
function useAgents(authClient: AuthClient, agents: ServiceAgents): void {
  authClient.transporter.interceptors.request.add({
    resolved: async (request) => {
      request.agent = agents.forUrl(request.url);
      return request;
    },
  });
  // Impersonated credentials get their own token through another client.
  const { sourceClient } = authClient as { sourceClient?: AuthClient };
  if (sourceClient !== undefined) useAgents(sourceClient, agents);
}

/** The REST transport returns bytes; a missing field is empty. */
function bytesOf(field: Uint8Array | string | null | undefined): Uint8Array {
  if (field === null || field === undefined) return new Uint8Array();
  return typeof field === "string" ? Buffer.from(field, "base64") : field;
}

/** A retryable error: KMS requires the client to discard such a response and retry. */
function corrupted(what: string): StrongroomError {
  return new StrongroomError("KEK_UNAVAILABLE", `${what} was corrupted in transit`);
}

function checkSum(bytes: Uint8Array, expected: unknown, what: string): void {
  const { value } = Object(expected) as { value?: unknown };
  if (String(value) !== String(crc32c(bytes))) throw corrupted(what);
}
