/**
 * The last argument in the log entry of a command with `logsUser`. Users and index definitions are
 * both replicated, so every replica checks the same rules against the same definition, even if one
 * of them changed while the command was in flight. See docs/formats/search.md.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { Args } from "../args.ts";

/** @param user - Null if the user has no restrictions. */
export function withUser(args: Args, user: string | null): Args {
  return args.followedBy(Buffer.from(user === null ? "" : `u${user}`, "latin1"));
}

/** Removes the argument. @throws StrongroomError FORMAT_RANGE, which halts the node. */
export function takeUser(args: Args): string | null {
  const text = args.count === 0 ? null : args.text(--args.count);
  if (text === "") return null;
  if (text?.[0] !== "u") throw new StrongroomError("FORMAT_RANGE", "the user of a command");
  return text.slice(1);
}
