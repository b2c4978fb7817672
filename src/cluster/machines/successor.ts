/**
 * Stops a machine that a recovery has declared lost. Hazard: if the lost majority returns, it forms
 * its own quorum and accepts writes. Nodes ask only the peers that they know, so a recovered
 * test copy cannot stop its original, and silence never prevents a start.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { definePeerCall } from "../../replica/api/peer-call.ts";
import type { Replica } from "../../replica/replica.ts";

interface Lineage {
  readonly historyId: string;
  readonly generation: number;
  readonly etcdId: string;
}

function lineageOf({ node }: Replica): Lineage {
  const { historyId, generation } = node.keeper.document;
  return { historyId, generation, etcdId: node.cluster?.machine?.file.etcdId ?? "" };
}

export const lineageCall = definePeerCall(
  "lineage",
  { idempotent: true, timeoutMs: 2000 },
  async (replica: Replica) => lineageOf(replica),
);

/** A recovery within the same etcd does not count, because the node can simply follow it. */
export function supersedes(other: Lineage, own: Lineage): boolean {
  const isLater = other.historyId === own.historyId && other.generation > own.generation;
  return isLater && other.etcdId !== own.etcdId;
}

/** Does nothing with an external etcd. @throws MACHINE_SUPERSEDED. */
export async function requireNoSuccessor(replica: Replica): Promise<void> {
  const { peers, cluster } = replica.node;
  const local = cluster?.machine;
  if (local === undefined) return;
  const ask = async ([peerAddress, nodeId]: [string, string]): Promise<void> => {
    const other = await peers.atNode({ nodeId, peerAddress }, lineageCall).catch((error) => {
      if (!isStrongroomError(error)) throw error;
      return null;
    });
    if (other === null || !supersedes(other, lineageOf(replica))) return;
    const error = new StrongroomError("MACHINE_SUPERSEDED", `it continues on ${peerAddress}`);
    // A clean shutdown would go on acknowledging writes while it completes the backup.
    replica.applier.halt(error);
    local.fail(error);
    throw error;
  };
  await Promise.all(Object.entries(local.file.nodes).map(ask));
}
