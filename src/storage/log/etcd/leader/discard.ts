/**
 * Deletes the end of a log that no node can apply. See `ClusterLog.discard`. Hazard: another node
 * may have extended the log in the meantime, so the transaction is conditional on the current term
 * and on the revision of the last entry that this node read.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import type { EtcdChannel } from "../client/channel.ts";
import { type Comparison, type Operation, writtenAt } from "../client/requests.ts";
import type { GroupKeys } from "../format/keys.ts";
import type { LogTail } from "../group/tail.ts";
import type { GroupView } from "../group/view.ts";
import type { EtcdLeader } from "./lead.ts";

interface DiscardDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly view: GroupView;
  readonly tail: LogTail;
  readonly leadership: EtcdLeader;
}

const timeoutMs = 3000;

export async function discardFrom(
  { channel, keys, view, tail, leadership }: DiscardDeps,
  index: number,
): Promise<boolean> {
  const { held } = tail;
  if (leadership.vacantInMs > 0 || held.index < index) return false;
  const { incarnation, revision } = view.leader;
  const compare: Comparison[] = [
    writtenAt(keys.lost, 0),
    writtenAt(keys.leader, revision),
    writtenAt(keys.entry(held.index), held.revision),
  ];
  const success: Operation[] = [
    { kind: "delete", ...keys.entriesFrom(index) },
    // Create a new revision, so that candidates compare their position with the log again.
    { kind: "put", key: keys.leader, value: Buffer.alloc(0) },
  ];
  const liveness = view.livenessRecords.get(incarnation);
  if (liveness !== undefined) {
    compare.push(writtenAt(keys.liveness(incarnation), liveness.modRevision));
    success.push(...keys.livenessDeletion(incarnation));
  }
  try {
    return (await channel.transact({ compare, success }, timeoutMs)).succeeded;
  } catch (error) {
    if (!(error instanceof GrpcError)) throw error;
    throw new StrongroomError("LOG_UNREACHABLE", error.message, { cause: error });
  }
}
