/**
 * Sends errors to another node. Only the code, the detail and the facts of a StrongroomError leave
 * the node; they never contain user data.
 * @module
 */
import { isErrorCode, StrongroomError } from "../../base/errors.ts";

/** Maximum length of a detail in characters. */
const detailMax = 1000;

export function encodeError(error: unknown): Buffer {
  const known = error instanceof StrongroomError ? error : new StrongroomError("ADMIN_INTERNAL");
  const { code, detail, facts } = known;
  const optional = Object.keys(facts).length === 0 ? {} : { facts };
  return Buffer.from(JSON.stringify({ code, detail: detail.slice(0, detailMax), ...optional }));
}

export function decodeError(payload: Buffer): StrongroomError {
  const { code, detail, facts } = JSON.parse(payload.toString()) ?? {};
  if (typeof code !== "string" || typeof detail !== "string")
    return new StrongroomError("PEER_REFUSED", "it sent an error in an unknown format");
  // A newer node may send a code that this version does not know.
  if (isErrorCode(code)) return new StrongroomError(code, detail, { facts });
  return new StrongroomError("PEER_REFUSED", `${code}: ${detail}`);
}
