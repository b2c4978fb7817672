/**
 * Classifies failures of a KMS as temporary (retried) or permanent. All remote providers use these
 * tables and add only what is specific to their service. A service's error message may contain
 * secrets, so only a short, filtered excerpt is reported. Status codes: RFC 9110, section 15; RFC
 * 6585; 472 and 473 are Vault's.
 * @module
 */
import { type ErrorCode, StrongroomError } from "../../base/errors.ts";
import { proxyProblem } from "../../platform/net/proxy.ts";
import { isUntrusted } from "../../platform/net/trust.ts";
import type { Failure } from "./retry.ts";

/** Connection errors, after which a retry may succeed. */
const passing = new RegExp(
  "^(ECONN(REFUSED|RESET|ABORTED)|ENOTFOUND|EAI_(AGAIN|FAIL)|ETIMEDOUT|EHOST(UNREACH|DOWN)|" +
    "ENET(UNREACH|DOWN)|EPIPE|EMFILE|ENFILE|EADDRNOTAVAIL|EPROTO|UND_ERR_\\w+|ABORT_ERR|HPE_\\w+|" +
    "ERR_(SSL|HTTP2)_\\w+|ERR_STREAM_PREMATURE_CLOSE|TimeoutError|AbortError)$",
);

/** Statuses after which a retry may succeed. */
const passingStatuses: ReadonlySet<number> = new Set([408, 412, 421, 425, 429, 472, 473]);

const textMax = 160;

/**
 * Reduces a service's message to one short line, removing any word long enough to be a key or
 * token.
 */
export function safeErrorText(text: string): string {
  const line = text.replace(/[^\x20-\x7e]+/g, " ").trim();
  const bare = line.replace(/[A-Za-z0-9+/_=-]{32,}/g, "…");
  return bare.length > textMax ? `${bare.slice(0, textMax)}…` : bare;
}

/** The code or name of an error, or of its first cause that has one. */
function systemCode(error: unknown): string {
  let at = error;
  for (let depth = 0; depth < 5 && typeof at === "object" && at !== null; depth++) {
    const { code, name, cause, errors } = at as {
      code?: unknown;
      name?: unknown;
      cause?: unknown;
      errors?: unknown;
    };
    if (typeof code === "string" && (isUntrusted(code) || passing.test(code))) return code;
    if (typeof name === "string" && passing.test(name)) return name;
    at = cause ?? (Array.isArray(errors) ? errors[0] : undefined);
  }
  return "";
}

/** Classifies a connection error; null for any other error. */
export function connectionFailure(error: unknown): Failure | null {
  const ofProxy = proxyProblem(error);
  if (ofProxy !== null) return { error: new StrongroomError("KEK_UNAVAILABLE", ofProxy) };
  const code = systemCode(error);
  if (code === "") return null;
  if (isUntrusted(code))
    return { error: new StrongroomError("KEK_UNTRUSTED", code, { cause: error }) };
  return { error: new StrongroomError("KEK_UNAVAILABLE", code, { cause: error }) };
}

/**
 * The failure without its cause, because the errors of some clients contain requests and tokens.
 */
export function withoutCause({ error, ...rest }: Failure): Failure {
  return { ...rest, error: new StrongroomError(error.code, error.detail) };
}

/**
 * The error code for an HTTP status other than success. A 404 may come from any proxy on the way,
 * so only a provider that recognizes its service's response reports a missing key.
 */
function statusCode(status: number): ErrorCode {
  if (status === 401 || status === 403) return "KEK_DENIED";
  if (status >= 500 || passingStatuses.has(status)) return "KEK_UNAVAILABLE";
  return "KEK_REFUSED";
}

/** RFC 9110, section 10.2.3, in seconds. The date form is ignored. */
function retryAfterMs(header: string | undefined): number {
  return header !== undefined && /^\d{1,6}$/.test(header) ? Number(header) * 1000 : 0;
}

/**
 * Classifies an HTTP status.
 * @param text - The service's error message.
 */
export function statusFailure(status: number, text: string, retryAfter?: string): Failure {
  const words = safeErrorText(text);
  const detail = words === "" ? `status ${status}` : `status ${status}: ${words}`;
  const error = new StrongroomError(statusCode(status), detail);
  return { error, retryAfterMs: retryAfterMs(retryAfter) };
}

/** An unknown error is treated as permanent, and only its type is reported. */
export function unknownFailure(error: unknown): Failure {
  const { name } = Object(error) as { name?: unknown };
  const detail = typeof name === "string" ? safeErrorText(name) : "an unknown error";
  return { error: new StrongroomError("KEK_REFUSED", detail, { cause: error }) };
}
