/**
 * Finds the intact copy of a log entry that the reader cannot authenticate. Two servers do not
 * corrupt an entry in the same way by accident. This is no protection against an attacker.
 * @module
 */
import type { EntryCopy, LogEntry, ReplicatedLog } from "./log.ts";

/** Long enough for a server of the log to restart. */
export const copiesWaitMs = 20_000;

/**
 * @param isIntact - Given if there is evidence against the entry. It recognizes the right copy.
 * @returns `confirmed` if two servers have the entry as it was read, or none has anything else;
 *   otherwise the copy that two servers have, or `undecided` if there is none.
 * @throws LOG_TRUNCATED, LOG_CLOSED.
 */
export async function agreedCopy(
  log: Pick<ReplicatedLog, "copiesOf">,
  { index, entry }: LogEntry,
  isIntact?: (copy: Buffer) => boolean,
): Promise<EntryCopy | "confirmed" | "undecided"> {
  // A server that is down is awaited only if the entry is in doubt.
  for (const waitMs of isIntact ? [copiesWaitMs] : [1, copiesWaitMs]) {
    const seen: Buffer[] = [];
    for await (const copy of log.copiesOf?.(index, waitMs) ?? []) {
      if (isIntact?.(copy.entry) || seen.some((other) => other.equals(copy.entry)))
        return copy.entry.equals(entry) ? "confirmed" : copy;
      seen.push(copy.entry);
    }
    if (seen.every((other) => other.equals(entry))) return "confirmed";
  }
  return "undecided";
}
