/**
 * Collects what `cluster doctor` needs beyond the status of the nodes: each node's position in the
 * log, whether its key-encryption keys (KEKs) work, and in which etcd it looks for the other
 * groups. Every request has a timeout, because operators run the command when parts of the cluster
 * are not responding.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import type { Scheduler } from "../../base/ports.ts";
import { withTimeout } from "../../base/timeout.ts";
import { keyOperations } from "../../key-management/operations.ts";
import { askPositions, positionCall } from "../../replica/api/ask-positions.ts";
import {
  type DirectoryView,
  type ExaminedNode,
  etcdRefusalsIn,
} from "../../replica/api/doctor-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import type { Replica } from "../../replica/replica.ts";
import { statusCall } from "../../replica/status.ts";
import type { GroupDirectory } from "../../storage/log/cluster-directory.ts";
import type { Member } from "../../storage/log/cluster-log.ts";

/** The timeout for each request to a node, which allows for a slow key management service. */
const keksMsMax = 15_000;

/** @returns the result of `ask`, or its error; PEER_UNREACHABLE if it takes too long. */
export function inTime<T>(
  ask: () => Promise<T>,
  scheduler: Scheduler,
  msMax: number,
): Promise<T | Error> {
  const unreachable = () => new StrongroomError("PEER_UNREACHABLE");
  return withTimeout(scheduler, msMax, () => ask(), unreachable).catch((error: Error) => error);
}

/**
 * Asks a node to test each of its key-encryption keys (KEKs), and to return its list of encryption
 * keys together with the test results.
 */
export const probeKeyringCall = definePeerCall(
  "probe-keyring",
  { idempotent: true },
  async (replica: Replica) => {
    const keys = keyOperations(replica);
    await keys.probeKeks();
    return keys.keyring();
  },
);

export const directoryViewCall = definePeerCall(
  "directory-view",
  { idempotent: true },
  async (directory: GroupDirectory | null): Promise<DirectoryView | null> => {
    if (directory === null) return null;
    const { endpoints, clusterId: id } = await directory.examine();
    const problem = directory.problem?.explain() ?? "";
    return { endpoints: endpoints.map(({ endpoint }) => endpoint), id, problem };
  },
);

/** Collects each node's details for `cluster doctor`, and omits the nodes that do not respond. */
export async function examineNodes(
  members: readonly Member[],
  peers: Peers,
  scheduler: Scheduler,
): Promise<ExaminedNode[]> {
  const first = await askPositions(peers, members);
  const found = first.flatMap(({ member, report }) => (report === null ? [] : { member, report }));
  const positions = found.map(({ report }) => report.position);
  const examine = async ({ member, report }: (typeof found)[number]): Promise<ExaminedNode> => {
    const compare = () => peers.atNode(member, positionCall, positions);
    const compared = await inTime(compare, scheduler, keksMsMax);
    const lacks = (n: number): boolean => !(compared instanceof Error || compared.contains[n]);
    const [keyring, directory, status] = await Promise.all([
      inTime(() => peers.atNode(member, probeKeyringCall), scheduler, keksMsMax),
      inTime(() => peers.atNode(member, directoryViewCall), scheduler, keksMsMax),
      inTime(() => peers.atNode(member, statusCall), scheduler, keksMsMax),
    ]);
    return {
      nodeId: member.nodeId,
      index: report.position.index,
      lacks: found.flatMap((other, n) => (lacks(n) ? other.member.nodeId : [])),
      keyring: keyring instanceof Error ? null : keyring,
      directory: directory instanceof Error ? null : directory,
      etcdRefusals: status instanceof Error ? [] : etcdRefusalsIn(status.failingJobs),
    };
  };
  return Promise.all(found.map(examine));
}
