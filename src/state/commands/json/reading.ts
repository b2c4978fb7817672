/**
 * Runs the commands that inspect each matched value of one kind, such as JSON.ARRLEN. With a `$`
 * path they reply with one result per match, which is nil for a value of another kind. With a
 * legacy path they reply with the result for the first match. Redis's replies for a missing key,
 * path or kind differ from command to command.
 * @module
 */
import type { Reply } from "../../../resp/reply.ts";
import type { JsonPath } from "../../json/path.ts";
import type { Match } from "../../json/select.ts";
import { type Kind, kindOf } from "../../json/values.ts";
import type { CommandError } from "../../keyspace/errors.ts";
import { type Found, noDocument, noMatch, wrongKind } from "./documents.ts";

export interface Inspector {
  readonly kind: Kind;
  /** The error for a `$` path and a missing key. A legacy path gets nil. Default: `noDocument`. */
  readonly missingKey?: (path: JsonPath) => CommandError;
  /** A legacy path without a match gets nil instead of an error. */
  readonly allowsNoMatch?: true;
  /** Ends the error for a legacy path and another kind. Default: `wrongKind`. */
  readonly mismatch?: string;
  write(text: Buffer, match: Match): void;
}

/** @throws CommandError */
export function inspect(reply: Reply, { path, text, matches }: Found, inspector: Inspector): void {
  const { kind, mismatch, missingKey = noDocument } = inspector;
  if (!path.isLegacy) {
    if (text === null) throw missingKey(path);
    reply.array(matches.length);
    for (const match of matches) {
      if (kindOf(text, match) === kind) inspector.write(text, match);
      else reply.nil();
    }
    return;
  }
  if (text === null || (matches.length === 0 && inspector.allowsNoMatch)) {
    reply.nil();
    return;
  }
  if (matches.length === 0) throw noMatch(path);
  const found = kindOf(text, matches[0]);
  if (found !== kind) throw mismatch ? noMatch(path, mismatch) : wrongKind(kind, found);
  inspector.write(text, matches[0]);
}

/** Writes a result for each match of any kind, or for the first one. @throws CommandError */
export function replyForMatches(
  reply: Reply,
  { path, matches }: Found,
  write: (match: Match) => void,
): void {
  if (!path.isLegacy) reply.array(matches.length);
  else if (matches.length === 0) throw noMatch(path);
  for (const match of path.isLegacy ? [matches[0]] : matches) write(match);
}
