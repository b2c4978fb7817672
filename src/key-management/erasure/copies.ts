/**
 * Remembers which hosts have received the data as Redis replicas or with `redis-cli --rdb`. An
 * erasure cannot reach these plaintext copies, so every later certificate lists them.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import { originName } from "../../state/commands/server/backup-rows.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { changeRows } from "./writes.ts";

/** Hosts beyond this number are listed together, under `otherHosts`. */
const hostsMax = 100;
const otherHosts = "further hosts";
/** The longest IPv6 address with a zone fits. */
const hostLengthMax = 64;

function isListed({ erasures }: ErasureReplica, host: string): boolean {
  return (erasures.get("copies") ?? []).some((copy) => [host, otherHosts].includes(copy.host));
}

export const recordCopyCall = definePeerCall(
  "erasure.record-copy",
  { idempotent: true },
  async (replica: ErasureReplica, host: string) => {
    if (typeof host !== "string" || host.length > hostLengthMax)
      throw new StrongroomError("FORMAT_RANGE", "the host of a plaintext copy");
    const { erasures, node } = replica;
    while (!isListed(replica, host)) {
      const before = erasures.get("copies");
      const isFull = (before?.length ?? 0) >= hostsMax;
      const added = { host: isFull ? otherHosts : host, sinceMs: node.clock.nowMs() };
      await changeRows(replica, erasures.step("copies", "", before, [...(before ?? []), added]));
    }
    return true;
  },
);

/**
 * Resolves once the host is durably listed. No data may be sent to it before then.
 * @throws CLUSTER_NO_LEADER, PEER_UNREACHABLE, or the reason why the leader refuses writes.
 */
export async function recordPlaintextCopy(replica: ErasureReplica, host: string): Promise<void> {
  if (!isListed(replica, host)) await replica.node.peers.atLeader(recordCopyCall, host);
}

/** A restored state lacks the hosts that the original has recorded after the restored time. */
const copiesOfOriginal =
  "plaintext copies that Redis replicas may have received from the database from which this one " +
  "is derived";

/** Describes the copies for a certificate. */
export function plaintextCopies({ erasures, databases }: ErasureReplica): string[] {
  const known = (erasures.get("copies") ?? []).map(({ host, sinceMs }) => {
    const since = new Date(sinceMs).toISOString();
    return `plaintext copies that Redis replicas at ${host} have received since ${since}`;
  });
  return databases.backup.all.has(originName) ? [...known, copiesOfOriginal] : known;
}
