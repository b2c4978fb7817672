/**
 * Reads all entries that are in the log. Hazard: the leader of a shared log deletes entries a few
 * seconds after they were written, and does not wait for readers.
 * @module
 */
import { isStrongroomError } from "../base/errors.ts";
import { waitUntil } from "../base/wait-until.ts";
import type { Replica } from "../replica/replica.ts";
import type { LogEntry } from "../storage/log/log.ts";

/** A read may miss an entry before the node has been told of its deletion. */
const deletionNotice = { pollMs: 10, deadlineMs: 5000 };

/**
 * Yields the entries up to the current last one, except those that are deleted in the meantime.
 * @throws LOG_TRUNCATED if an entry is missing in the middle of the log.
 */
export async function* retainedEntries({
  log,
  node,
}: Pick<Replica, "log" | "node">): AsyncGenerator<LogEntry> {
  const { last } = log;
  while (log.first <= last) {
    let next: number = log.first;
    try {
      for await (const read of log.follow(log.first, last)) {
        next = read.index + 1;
        yield read;
      }
      return;
    } catch (error) {
      if (!isStrongroomError(error, "LOG_TRUNCATED")) throw error;
      if (!(await waitUntil(node, deletionNotice, () => log.first > next))) throw error;
    }
  }
}
