/**
 * The arguments of FLUSHDB, FLUSHALL, SCRIPT FLUSH and FUNCTION FLUSH. ASYNC and SYNC are
 * equivalent: a flush replaces the contents immediately and reclaims the records in the background.
 * @module
 */
import type { Args } from "../args.ts";
import { syntaxError } from "../errors.ts";

/** @param refusal - The error for other arguments. */
export function parseFlush(args: Args, refusal = syntaxError): null {
  const known = args.count === 1 && (args.is(0, "sync") || args.is(0, "async"));
  if (args.count > 0 && !known) throw refusal();
  return null;
}
