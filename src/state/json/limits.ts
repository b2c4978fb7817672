/**
 * The limits of JSON documents. They decide replies, so they are part of the meaning of
 * a log entry, and changing one needs a new feature level.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { shortNameBytesMax } from "../../base/long-names.ts";
import { CommandError } from "../keyspace/errors.ts";

export const documentBytesMax = 64 << 20;
/** Maximum number of nested arrays and objects in a document. */
export const depthMax = 128;
/** The same limit for a value in a command. Redis's parser stops one level earlier. */
export const argumentDepthMax = depthMax - 1;
export const pathBytesMax = shortNameBytesMax;
/** Maximum number of nested filters and parentheses in a path. */
export const filterDepthMax = 32;
/**
 * Maximum number of nested `$` operands in the filters of a path. Each one walks the document from
 * its root again, which takes stack space for all its levels.
 */
export const rootDepthMax = 2;
/** Maximum number of values that one path may match. */
export const matchesMax = 1 << 20;

/** The reply for a request that exceeds one of these limits. */
export function limitError(code: "JSON_TOO_LARGE" | "JSON_TOO_MANY_MATCHES"): CommandError {
  return new CommandError(`ERR ${new StrongroomError(code).explain()}`);
}

/** The message begins like Redis's. */
export const tooDeep = (): CommandError =>
  new CommandError(
    `ERR recursion limit exceeded: a document can have at most ${depthMax} levels. ` +
      "Nothing was changed.",
  );
