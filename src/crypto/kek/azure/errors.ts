/**
 * Maps errors of the Azure clients to our codes. Errors may contain a request with its token, so
 * none is kept as a cause. Status 403 can mean a disabled key or missing permission; the inner
 * error code decides. Azure Key Vault, "Authentication, requests and responses", error
 * `innererror.code`.
 * @module
 */
import { type ErrorCode, StrongroomError } from "../../../base/errors.ts";
import {
  connectionFailure,
  safeErrorText,
  statusFailure,
  unknownFailure,
  withoutCause,
} from "../failures.ts";
import type { KmsOperation } from "../remote.ts";
import type { Failure } from "../retry.ts";

interface AzureError {
  readonly name?: unknown;
  readonly message?: unknown;
  readonly statusCode?: unknown;
  readonly response?: { readonly headers?: { get(name: string): string | undefined } };
  readonly details?: {
    readonly error?: { readonly code?: unknown; readonly innerError?: { readonly code?: unknown } };
  };
}

/** Error names that `@azure/identity` uses when it finds no credentials. */
const without: readonly unknown[] = [
  "CredentialUnavailableError",
  "AggregateAuthenticationError",
  "AuthenticationRequiredError",
];
/** Messages from `@azure/identity` when the login service is unreachable. */
const unreached = new RegExp(
  "endpoints_resolution_error|network_error|temporarily_unavailable|server_error|" +
    "ECONN|ENOTFOUND|EAI_AGAIN|ETIMEDOUT",
);
/** OAuth errors and Entra ID codes for an invalid principal or secret. */
const refused = /invalid_client|unauthorized_client|invalid_grant|access_denied|AADSTS\d+/;
const switchedOff = /^(KeyDisabled|KeyExpired|KeyNotYetValid|KeyPendingImport)$/;
const switchedOffText = /not allowed on an? (disabled|expired|not yet valid) key/i;

/** True if the key or the version does not exist. */
export function isMissing(error: unknown): boolean {
  const { statusCode, details } = Object(error) as AzureError;
  return statusCode === 404 && details?.error?.code === "KeyNotFound";
}

/** @returns A failure without a cause. */
export function azureFailure(error: unknown, operation: KmsOperation): Failure {
  const { name, message, statusCode: status, response, details } = Object(error) as AzureError;
  const text = typeof message === "string" ? message : "";
  if (without.includes(name) || name === "AuthenticationError")
    return identityFailure(name, text, status);
  if (typeof status !== "number")
    return withoutCause(connectionFailure(error) ?? unknownFailure(error));
  const inner = details?.error?.innerError?.code;
  const words = safeErrorText(text);
  if (status === 403) {
    if (switchedOff.test(String(inner)) || switchedOffText.test(text))
      return fail("KEK_DISABLED", words);
    if (inner === "KeyOperationForbidden") return fail("KEK_UNSUITABLE", words);
  }
  if (isMissing(error)) return fail("KEK_NOT_FOUND", words);
  // A proxy's 400 has no error code, and says nothing about the wrapped key.
  if (status === 400 && operation === "unwrap" && details?.error?.code !== undefined)
    return fail("KEK_WRONG", words);
  return withoutCause(statusFailure(status, words, response?.headers?.get("retry-after")));
}

/** The messages may be long lists of attempts, so they are not included. */
function identityFailure(name: unknown, text: string, status: unknown): Failure {
  if (unreached.test(text)) return fail("KEK_UNAVAILABLE", "the login service cannot be reached");
  if (typeof status === "number" && (status >= 500 || status === 429))
    return fail("KEK_UNAVAILABLE", `the login service returned status ${status}`);
  if (name === "AuthenticationError" || refused.test(text))
    return fail("KEK_DENIED", "the login service rejected the credentials");
  return fail("KEK_CREDENTIALS", "no usable Azure credentials were found");
}

function fail(code: ErrorCode, detail: string): Failure {
  return { error: new StrongroomError(code, detail) };
}
