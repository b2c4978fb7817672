/**
 * Reads all entries that are in the log. Hazard: the leader of a shared log deletes entries a few
 * seconds after they were written, and does not wait for readers.
 * @module
 */
import { equalBytes } from "../base/bytes.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { waitUntil } from "../base/wait-until.ts";
import { entryHeaderIn, logDigestOf } from "../formats/codec/log-entry.ts";
import type { Replica } from "../replica/replica.ts";
import { agreedCopy } from "../storage/log/agreed-copy.ts";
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

/**
 * Like `retainedEntries`, for a reader that does not authenticate them. An entry of a shared log
 * must match the digest in its successor or in the node's state, or a second server's copy.
 * @throws LOG_HISTORY_BROKEN if the servers disagree; LOG_TRUNCATED.
 */
export async function* confirmedEntries(
  replica: Pick<Replica, "log" | "node" | "control">,
): AsyncGenerator<LogEntry> {
  const { node, control } = replica;
  if (node.cluster === null) return yield* retainedEntries(replica);
  const appliedDigest = control.logDigest;
  const confirm = (read: LogEntry, digest: Uint8Array | undefined) =>
    digest !== undefined && equalBytes(logDigestOf(read.entry, control.deps.sha256), digest)
      ? [read]
      : reread(replica, read);
  let held: LogEntry | null = null;
  for await (const { index, entry } of retainedEntries(replica)) {
    if (held !== null) yield* confirm(held, entryHeaderIn(entry)?.previous);
    // The log may reuse the buffer.
    held = { index, entry: Buffer.from(entry) };
  }
  if (held !== null) yield* confirm(held, appliedDigest);
}

/** Yields nothing if the entry has been deleted. */
async function* reread({ log, node }: Pick<Replica, "log" | "node">, read: LogEntry) {
  const { index } = read;
  const copy = await agreedCopy(log, read).catch((error) => {
    if (!isStrongroomError(error, "LOG_TRUNCATED")) throw error;
    return null;
  });
  if (copy === "undecided")
    throw new StrongroomError("LOG_HISTORY_BROKEN", `etcd's copies of entry ${index} differ`);
  if (copy === "confirmed") yield read;
  else if (copy !== null) {
    node.alarm("log-entry-corrupted", `entry ${index}; the copy at ${copy.server} is intact`);
    yield { index, entry: copy.entry };
  }
}
