/**
 * Continues a log that has lost entries with the state of one node. See `ClusterLog.adopt`.
 * @module
 */
import type { EtcdChannel } from "../client/channel.ts";
import { writtenAt } from "../client/requests.ts";
import { EntryBuffers } from "../format/entry-value.ts";
import type { GroupKeys } from "../format/keys.ts";

const timeoutMs = 3000;

/**
 * Replaces all entries by one, if the log has lost some.
 * @returns false if it has lost none (any more).
 * @throws GrpcError if the outcome is unknown. A repetition is safe.
 */
export async function adoptLog(
  channel: EtcdChannel,
  keys: GroupKeys,
  index: number,
  entry: Uint8Array,
): Promise<boolean> {
  const value = new EntryBuffers().valueOf(entry);
  const key = keys.entry(index);
  const { ranges } = await channel.transact(
    {
      success: [
        { kind: "get", key: keys.lost },
        { kind: "get", key: keys.leader },
        { kind: "get", key },
      ],
    },
    timeoutMs,
  );
  const [lost, leader, found] = ranges.map((range) => range.found[0]);
  // An earlier attempt without an answer may have succeeded.
  if (lost === undefined) return found?.value.equals(value) === true;
  const { succeeded } = await channel.transact(
    {
      compare: [
        writtenAt(keys.lost, lost.modRevision),
        writtenAt(keys.leader, leader?.modRevision ?? 0),
      ],
      success: [
        // etcd refuses to delete and write the same key in one transaction.
        { kind: "delete", ...keys.entriesFrom(0, index) },
        { kind: "put", key, value },
        { kind: "delete", ...keys.entriesFrom(index + 1) },
        { kind: "delete", key: keys.lost },
        { kind: "put", key: keys.leader, value: Buffer.alloc(0) },
      ],
    },
    timeoutMs,
  );
  return succeeded;
}
