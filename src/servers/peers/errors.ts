/**
 * Sends errors to another node. Only the code and the detail of a StrongroomError leave the node;
 * they never contain user data.
 * @module
 */
import { type ErrorCode, errorTable, StrongroomError } from "../../base/errors.ts";

/** Maximum length of a detail in characters. */
const detailMax = 1000;

export function encodeError(error: unknown): Buffer {
  const known = error instanceof StrongroomError ? error : new StrongroomError("ADMIN_INTERNAL");
  const { code, message } = known;
  const detail = message.slice(code.length + 3, code.length + 3 + detailMax);
  return Buffer.from(JSON.stringify({ code, detail }));
}

export function decodeError(payload: Buffer): StrongroomError {
  const { code, detail } = JSON.parse(payload.toString()) as { code: string; detail: string };
  // A node of a later version may send a code that this one does not know.
  if (Object.hasOwn(errorTable, code)) return new StrongroomError(code as ErrorCode, detail);
  return new StrongroomError("PEER_REFUSED", `${code}: ${detail}`);
}
