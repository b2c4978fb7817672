/**
 * A KEK in AWS KMS. `Encrypt` and `Decrypt` receive the binding as encryption context, which KMS
 * authenticates and shows in CloudTrail. Each call specifies the key, so a DEK that was wrapped by
 * another key in the account cannot be unwrapped. The SDK's own retries are off, because they would
 * ignore our time limits. An endpoint that is set for all of AWS's services is ignored, because it
 * usually names the backup's service, which must never receive the data keys. See the AWS KMS API
 * Reference: Encrypt, Decrypt, DescribeKey.
 * @module
 */

import type { KeyMetadata, KMSClient } from "@aws-sdk/client-kms";
import { StrongroomError } from "../../../base/errors.ts";
import { httpsAgent } from "../../../platform/net/agents.ts";
import { awsSettings, probeWebIdentity } from "../../../platform/net/aws-settings.ts";
import { loadSdk } from "../../../platform/process/sdks.ts";
import { authoritiesAt } from "../authorities.ts";
import type { KekDeps } from "../deps.ts";
import { connectionFailure, safeErrorText, statusFailure, unknownFailure } from "../failures.ts";
import type { KekProvider } from "../provider.ts";
import { type KmsOperation, Lazy, RemoteKek, type RemoteKms } from "../remote.ts";
import type { Attempt, Failure } from "../retry.ts";
import { takeSecret, unavailableIfStalled, withKekFiles } from "../secrets.ts";
import { type AwsSpec, parseAwsSpec } from "./spec.ts";

const contextName = "strongroom";
const ignoredEndpoint =
  "AWS_ENDPOINT_URL and a profile's endpoint_url do not apply to KMS: use AWS_ENDPOINT_URL_KMS " +
  "or the KEK's endpoint= for another endpoint";
/** The client passes this on to its credential providers, which otherwise read each file once. */
const uncachedFiles = { ignoreCache: true };
/** The states that last until the key's owner changes them. */
const disabledStates: readonly unknown[] = [
  "Disabled",
  "PendingDeletion",
  "PendingImport",
  "PendingReplicaDeletion",
];

type Sdk = typeof import("@aws-sdk/client-kms");
interface Loaded {
  readonly sdk: Sdk;
  readonly client: KMSClient;
}

/** @throws KEK_SPEC_INVALID, KEK_DRIVER_MISSING. */
export function openAws(rest: string, _scheme: string, deps: KekDeps): KekProvider {
  return new RemoteKek(new AwsKms(parseAwsSpec(rest), deps), deps);
}

class AwsKms implements RemoteKms {
  readonly id: string;
  readonly provider = "aws";
  readonly #spec: AwsSpec;
  readonly #deps: KekDeps;
  readonly #loaded = new Lazy(() => this.#load());
  #ignoresEndpoint = false;

  constructor(spec: AwsSpec, deps: KekDeps) {
    this.id = spec.id;
    this.#spec = spec;
    this.#deps = deps;
  }

  async examine(attempt: Attempt): Promise<void> {
    const key = await this.#describe(attempt);
    if (key?.KeySpec !== "SYMMETRIC_DEFAULT" || key.KeyUsage !== "ENCRYPT_DECRYPT")
      throw new StrongroomError("KEK_UNSUITABLE", "it is not a symmetric encryption key");
    // A multi-Region key keeps working while its primary region is being changed.
    if (key.KeyState !== "Enabled" && key.KeyState !== "Updating") throw stateError(key);
  }

  async #describe({ signal }: Attempt): Promise<KeyMetadata | undefined> {
    const { sdk, client } = await this.#client();
    const command = new sdk.DescribeKeyCommand({ KeyId: this.#spec.arn });
    return (await client.send(command, { abortSignal: signal })).KeyMetadata;
  }

  /**
   * KMSInvalidStateException also stands for any failure of a custom key store, so only the key's
   * description shows whether it is disabled. Without the permission for that, the error remains.
   */
  async #explain(error: unknown, attempt: Attempt): Promise<never> {
    if (Object(error).name !== "KMSInvalidStateException") throw error;
    const key = await this.#describe(attempt).catch(() => undefined);
    throw key === undefined ? error : stateError(key);
  }

  async wrap(dek: Uint8Array, binding: Uint8Array, attempt: Attempt): Promise<Uint8Array> {
    const { sdk, client } = await this.#client();
    const command = new sdk.EncryptCommand({
      KeyId: this.#spec.arn,
      Plaintext: dek,
      EncryptionContext: contextOf(binding),
    });
    const { CiphertextBlob } = await client
      .send(command, { abortSignal: attempt.signal })
      .catch((error) => this.#explain(error, attempt));
    if (CiphertextBlob === undefined) throw new StrongroomError("KEK_REFUSED", "no ciphertext");
    return CiphertextBlob;
  }

  async unwrap(wrapped: Uint8Array, binding: Uint8Array, attempt: Attempt): Promise<Uint8Array> {
    const { sdk, client } = await this.#client();
    const command = new sdk.DecryptCommand({
      KeyId: this.#spec.arn,
      CiphertextBlob: wrapped,
      EncryptionContext: contextOf(binding),
    });
    const { Plaintext } = await client
      .send(command, { abortSignal: attempt.signal })
      .catch((error) => this.#explain(error, attempt));
    if (Plaintext === undefined) throw new StrongroomError("KEK_REFUSED", "no plaintext");
    return Plaintext;
  }

  judge(cause: unknown, operation: KmsOperation): Failure {
    const failure = failureOf(cause, operation);
    if (!this.#ignoresEndpoint) return failure;
    const { code, detail } = failure.error;
    return { ...failure, error: new StrongroomError(code, `${detail}; ${ignoredEndpoint}`) };
  }

  forgetCredentials(): void {
    this.close();
  }

  close(): void {
    this.#loaded.end(({ client }) => client.destroy());
  }

  /** @throws KEK_UNAVAILABLE, and the errors of loading the SDK. */
  async #client(): Promise<Loaded> {
    await probeWebIdentity(this.#deps.environment, this.#deps.volumes).catch((error) => {
      throw unavailableIfStalled(error);
    });
    return this.#loaded.get();
  }

  async #load(): Promise<Loaded> {
    const sdk = await loadSdk(
      "@aws-sdk/client-kms",
      "KEK_DRIVER_MISSING",
      () => import("@aws-sdk/client-kms"),
    );
    const { region, profile } = this.#spec;
    const credentials = await this.#credentials();
    const { environment, volumes } = this.#deps;
    const found = await withKekFiles(volumes, (files) => awsSettings(environment, files, profile));
    const { caBundle, kmsEndpoint, stsEndpoint, genericEndpoint } = found;
    const authorities = await authoritiesAt(volumes, caBundle);
    const endpoint = this.#spec.endpoint ?? kmsEndpoint;
    this.#ignoresEndpoint = endpoint === null && genericEndpoint !== null;
    // The credential providers pass this to STS, whose requests would let a service use the key.
    const clientConfig = {
      ignoreConfiguredEndpointUrls: true,
      ...(stsEndpoint && { endpoint: stsEndpoint }),
    };
    const forProviders = { clientConfig };
    const client = new sdk.KMSClient({
      ...forProviders,
      region,
      ignoreConfiguredEndpointUrls: true,
      ...uncachedFiles,
      maxAttempts: 1,
      requestHandler: { httpsAgent: httpsAgent({ environment, ...authorities }) },
      ...(endpoint === null ? {} : { endpoint }),
      ...(profile === null ? {} : { profile }),
      ...(credentials === null ? {} : { credentials }),
    });
    return { sdk, client };
  }

  /**
   * Reads the credentials from the environment and then removes them from it. If there are none,
   * the SDK uses its usual sources.
   */
  async #credentials() {
    if (this.#spec.profile !== null) return null;
    const accessKeyId = await takeSecret(this.#deps, "AWS_ACCESS_KEY_ID");
    const secretAccessKey = await takeSecret(this.#deps, "AWS_SECRET_ACCESS_KEY");
    const sessionToken = await takeSecret(this.#deps, "AWS_SESSION_TOKEN");
    if (accessKeyId === null || secretAccessKey === null) return null;
    const session = sessionToken === null ? {} : { sessionToken };
    return { accessKeyId, secretAccessKey, ...session };
  }
}

/** The encryption context, which CloudTrail shows: cluster, purpose and key id as hex digits. */
function contextOf(binding: Uint8Array): Record<string, string> {
  return { [contextName]: binding.toHex() };
}

function stateError({ KeyState: state }: KeyMetadata): StrongroomError {
  const detail = `its state is ${safeErrorText(String(state))}`;
  if (disabledStates.includes(state)) return new StrongroomError("KEK_DISABLED", detail);
  return new StrongroomError("KEK_UNAVAILABLE", `KMS cannot use the key at present; ${detail}`);
}

function failureOf(error: unknown, operation: KmsOperation): Failure {
  const { name, message, $metadata } = Object(error) as {
    name?: unknown;
    message?: unknown;
    $metadata?: { httpStatusCode?: unknown };
  };
  const code = codeOf(String(name), operation);
  const words = safeErrorText(typeof message === "string" ? message : "");
  if (code !== null)
    return { error: new StrongroomError(code, `${safeErrorText(String(name))}: ${words}`) };
  const status = $metadata?.httpStatusCode;
  if (typeof status === "number" && status >= 300) return statusFailure(status, words);
  return connectionFailure(error) ?? unknownFailure(error);
}

const codes = {
  KEK_NOT_FOUND: ["NotFoundException"],
  KEK_DISABLED: ["DisabledException"],
  KEK_DENIED: ["AccessDeniedException", "AccessDenied"],
  KEK_CREDENTIALS: [
    "CredentialsProviderError",
    "TokenProviderError",
    "UnrecognizedClientException",
    "InvalidClientTokenId",
    "InvalidSignatureException",
    "SignatureDoesNotMatch",
    "MissingAuthenticationToken",
    "IncompleteSignature",
    "ExpiredTokenException",
  ],
  KEK_UNSUITABLE: ["InvalidKeyUsageException", "UnsupportedOperationException"],
  KEK_UNAVAILABLE: [
    "KMSInternalException",
    "DependencyTimeoutException",
    "KeyUnavailableException",
    "LimitExceededException",
    "ThrottlingException",
    "Throttling",
    "RequestLimitExceeded",
    "RequestTimeout",
  ],
} as const;

/**
 * Maps the name of an exception to an error code; null if the status or the connection determines
 * it.
 */
function codeOf(name: string, operation: KmsOperation) {
  const forged = ["InvalidCiphertextException", "IncorrectKeyException"];
  if (operation === "unwrap" && forged.includes(name)) return "KEK_WRONG";
  for (const [code, names] of Object.entries(codes) as [keyof typeof codes, readonly string[]][])
    if (names.includes(name)) return code;
  return null;
}
