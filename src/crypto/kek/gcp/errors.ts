/**
 * Maps errors of the Google client to our codes. The client gives all failures a gRPC status,
 * including its own: an invalid response or an error from the token service looks like a KMS
 * status. A rejected token must not be reported as a wrong KEK. See google.rpc.Code and AIP-193.
 * @module
 */
import { type ErrorCode, StrongroomError } from "../../../base/errors.ts";
import { connectionFailure, safeErrorText, statusFailure, withoutCause } from "../failures.ts";
import type { KmsOperation } from "../remote.ts";
import type { Failure } from "../retry.ts";

interface GoogleError {
  /** gRPC status. */
  readonly code?: unknown;
  readonly message?: unknown;
  /** Only set if a response arrived. */
  readonly httpStatusCode?: unknown;
  /** The underlying connection, login or decoding error. */
  readonly cause?: unknown;
}

const codes: Readonly<Record<number, ErrorCode>> = {
  1: "KEK_UNAVAILABLE", // CANCELLED
  2: "KEK_UNAVAILABLE", // UNKNOWN
  3: "KEK_REFUSED", // INVALID_ARGUMENT
  4: "KEK_UNAVAILABLE", // DEADLINE_EXCEEDED
  5: "KEK_NOT_FOUND", // NOT_FOUND
  7: "KEK_DENIED", // PERMISSION_DENIED
  8: "KEK_UNAVAILABLE", // RESOURCE_EXHAUSTED
  9: "KEK_REFUSED", // FAILED_PRECONDITION, which is also a failure of an external key manager
  10: "KEK_UNAVAILABLE", // ABORTED
  13: "KEK_UNAVAILABLE", // INTERNAL
  14: "KEK_UNAVAILABLE", // UNAVAILABLE
  16: "KEK_DENIED", // UNAUTHENTICATED
};

const invalidArgument = 3;
const failedPrecondition = 9;

/** The statuses in an HTTP error body that are mapped to a specific code above. */
const statusNumbers = new Map([
  ["INVALID_ARGUMENT", invalidArgument],
  ["NOT_FOUND", 5],
  ["FAILED_PRECONDITION", failedPrecondition],
  ["ABORTED", 10],
]);

function bodyOf(text: unknown): { status?: string; message?: unknown } {
  try {
    return Object(JSON.parse(String(text)).error);
  } catch {
    return {};
  }
}

/** Version 5 of the client passes on the HTTP error of its transport, with the body as message. */
function decoded(error: unknown): GoogleError {
  const { response, message } = Object(error) as { response?: unknown; message?: unknown };
  const { status: httpStatusCode } = Object(response) as { status?: unknown };
  if (typeof httpStatusCode !== "number") return Object(error);
  const body = bodyOf(message);
  if (body.status === undefined) return { httpStatusCode, cause: error };
  return { code: statusNumbers.get(body.status), message: body.message, httpStatusCode };
}

/** @returns A failure without a cause: the client's errors hold requests with their tokens. */
export function gcpFailure(error: unknown, operation: KmsOperation): Failure {
  const { code, message, httpStatusCode: status, cause } = decoded(error);
  const words = safeErrorText(typeof message === "string" ? message : "");
  if (typeof status !== "number") {
    const connection = connectionFailure(error);
    if (connection !== null) return withoutCause(connection);
    // The client itself only creates the codes 1 and 4, after an abort or a timeout. Any other code
    // without a response did not come from KMS.
    if (code !== 1 && code !== 4) return fail("KEK_REFUSED", "the response is not from Cloud KMS");
  } else if (ofTokenService(cause) && (status === 400 || status === 404)) {
    return fail("KEK_DENIED", `the token service returned status ${status}`);
  }
  // If a proxy's response is not an error of Google's, the client derives a code from its status.
  if (typeof status === "number" && /could not be decoded/.test(String(message)))
    return statusFailure(status, "the response is not from Cloud KMS");
  if (code === invalidArgument && /crc32c|checksum/i.test(words))
    return fail("KEK_UNAVAILABLE", "the request was corrupted in transit");
  if (code === invalidArgument && operation === "unwrap") return fail("KEK_WRONG", words);
  // The name of the key version comes first, so `words` may end before the state.
  if (code === failedPrecondition && /is not enabled, current state/.test(String(message)))
    return fail("KEK_DISABLED", words);
  const known = typeof code === "number" ? codes[code] : undefined;
  if (known !== undefined) return fail(known, words);
  return typeof status === "number" ? statusFailure(status, words) : fail("KEK_REFUSED", words);
}

/** KMS errors arrive decoded. Only login errors still carry their response. */
function ofTokenService(cause: unknown): boolean {
  const { response } = Object(cause) as { response?: unknown };
  return response !== undefined;
}

function fail(code: ErrorCode, detail: string): Failure {
  return { error: new StrongroomError(code, detail) };
}
