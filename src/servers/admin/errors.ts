/**
 * Converts errors to and from the wire format. A StrongroomError is sent as a `Refusal` detail next
 * to the protocol's own status, and the client throws it again. For any other error, only its kind
 * is sent, because its text may quote data.
 * @module
 */
import { Code, ConnectError } from "@connectrpc/connect";
import { type ErrorCode, errorTable, isErrorCode, StrongroomError } from "../../base/errors.ts";
import { RefusalSchema } from "../../proto/strongroom/admin/v1/admin_pb.ts";

const words: Partial<Record<ErrorCode, Code>> = {
  ADMIN_UNAUTHENTICATED: Code.Unauthenticated,
  ADMIN_READ_ONLY: Code.PermissionDenied,
  ADMIN_HOST_REFUSED: Code.PermissionDenied,
  ADMIN_ORIGIN_REFUSED: Code.PermissionDenied,
  ADMIN_NOT_PERMITTED: Code.PermissionDenied,
  CONSOLE_TOKEN_INVALID: Code.PermissionDenied,
  CONSOLE_LOGIN_REFUSED: Code.PermissionDenied,
  CONSOLE_LOGIN_LIMIT: Code.ResourceExhausted,
  DATA_FORBIDDEN: Code.PermissionDenied,
  QUEUE_FORBIDDEN: Code.PermissionDenied,
  ADMIN_REQUEST_INVALID: Code.InvalidArgument,
  ADMIN_REQUEST_ID_REUSED: Code.InvalidArgument,
  ADMIN_INTERNAL: Code.Internal,
  ADMIN_BUSY: Code.ResourceExhausted,
  ADMIN_OUTCOME_UNKNOWN: Code.DeadlineExceeded,
  ADMIN_GATE_SIDECAR_UNUSABLE: Code.FailedPrecondition,
};

/** Converts any error to a StrongroomError. For a bug, it contains only the kind of the error. */
function codedError(error: unknown): StrongroomError {
  if (error instanceof StrongroomError) return error;
  return new StrongroomError("ADMIN_INTERNAL", error instanceof Error ? error.name : "unknown");
}

/**
 * Converts an error to the wire format.
 * @param requestId - Id of the change that failed.
 */
export function wireError(error: unknown, requestId = ""): ConnectError {
  if (error instanceof ConnectError) return error;
  const coded = codedError(error);
  const { code, retryable } = coded;
  const { what, kept, todo } = errorTable[code];
  const word = words[code] ?? (retryable ? Code.Unavailable : Code.FailedPrecondition);
  const detail = coded.detail === what ? "" : coded.detail;
  const { isRunning = false } = coded.facts;
  const value = { code, detail, what, kept, todo, retryable, requestId, isRunning };
  return new ConnectError(coded.explain(), word, undefined, [{ desc: RefusalSchema, value }]);
}

/** The error for an address at which nothing, or a different program, is listening. */
function absent(error: ConnectError): StrongroomError {
  const cause = (error.cause ?? {}) as NodeJS.ErrnoException;
  const detail = cause.code ?? `another program is using its address: ${Code[error.code]}`;
  return new StrongroomError("ADMIN_NOT_RUNNING", detail, { cause: error });
}

/** Converts a call's error to the node's own error, if the node sent one. */
export function errorFromWire(thrown: unknown): StrongroomError {
  if (thrown instanceof StrongroomError) return thrown;
  const error = ConnectError.from(thrown);
  const [refusal] = error.findDetails(RefusalSchema);
  if (refusal !== undefined && isErrorCode(refusal.code))
    return new StrongroomError(refusal.code, refusal.detail, {
      cause: error,
      facts: refusal.isRunning ? { isRunning: true } : {},
    });
  if (refusal !== undefined)
    return new StrongroomError("ADMIN_INTERNAL", `${refusal.code}: ${refusal.what}`);
  if (error.code === Code.Unauthenticated) return new StrongroomError("ADMIN_UNAUTHENTICATED");
  if (error.code === Code.DeadlineExceeded)
    return new StrongroomError("ADMIN_OUTCOME_UNKNOWN", "the node did not respond in time");
  if (error.code === Code.InvalidArgument || error.code === Code.ResourceExhausted)
    return new StrongroomError("ADMIN_REQUEST_INVALID", error.rawMessage.slice(0, 200));
  return absent(error);
}
