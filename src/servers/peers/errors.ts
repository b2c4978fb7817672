/**
 * Sends errors to another node. Only the code and the detail of a StrongroomError leave the node;
 * they never contain user data.
 * @module
 */
import { isErrorCode, StrongroomError } from "../../base/errors.ts";

/** Maximum length of a detail in characters. */
const detailMax = 1000;

export function encodeError(error: unknown): Buffer {
  const known = error instanceof StrongroomError ? error : new StrongroomError("ADMIN_INTERNAL");
  return Buffer.from(
    JSON.stringify({ code: known.code, detail: known.detail.slice(0, detailMax) }),
  );
}

export function decodeError(payload: Buffer): StrongroomError {
  const { code, detail } = JSON.parse(payload.toString()) ?? {};
  if (typeof code !== "string" || typeof detail !== "string")
    return new StrongroomError("PEER_REFUSED", "it sent an error in an unknown format");
  // A newer node may send a code that this version does not know.
  if (isErrorCode(code)) return new StrongroomError(code, detail);
  return new StrongroomError("PEER_REFUSED", `${code}: ${detail}`);
}
