/**
 * Answers a machine that wants to join. It has proved that it knows the peer key, so it could read
 * all data anyway. These calls change nothing.
 * @module
 */
import { readTimelineRow } from "../backup/timeline-row.ts";
import { StrongroomError } from "../base/errors.ts";
import { portsOf } from "../cluster/machines/addresses.ts";
import { NodeMachines } from "../cluster/machines/machines.ts";
import { probePort } from "../platform/net/port-probe.ts";
import type { MachineStatus, MemberFile } from "../replica/api/machine-api.ts";
import { definePeerCall } from "../replica/peers/peer-call.ts";
import type { Replica } from "../replica/replica.ts";

/** What a joining machine must know about the cluster. */
export interface Enrollment {
  readonly file: MemberFile;
  readonly machines: readonly MachineStatus[];
  readonly historyId: string;
  readonly generation: number;
  /** The KEKs that wrap data keys, and that the answering node has in its configuration. */
  readonly kekIds: readonly string[];
  /** False if the request had the digest of a password that the default user does not have. */
  readonly acceptsPassword: boolean;
  /** `timeline` is empty until something has been written to the destination. */
  readonly backup: { readonly url: string; readonly timeline: string } | null;
}

function machinesOf(replica: Replica): NodeMachines {
  const machines = NodeMachines.of(replica);
  if (machines === null) throw new StrongroomError("PEER_REFUSED", "it uses an external etcd");
  if (!["join", "member"].includes(machines.local.file.state))
    throw new StrongroomError("PEER_BEHIND", "its cluster is not ready yet");
  return machines;
}

export const enrollmentCall = definePeerCall(
  "enrollment",
  { idempotent: true },
  async (replica: Replica, passwordDigest: string | null): Promise<Enrollment> => {
    const own = machinesOf(replica);
    const machines = await own.list();
    if (replica.machine.midEntry || !replica.hasCaughtUp)
      throw new StrongroomError("PEER_BEHIND", "it is applying the log");
    const { keeper, kekSet, destination } = replica.node;
    const { historyId, generation, keys } = keeper.document;
    const used = [...keys.values()].flatMap((key) => key.wrappedKeys.map(({ kekId }) => kekId));
    const row = readTimelineRow(replica);
    const timeline = typeof row === "object" && row.writerEpoch > 0 ? row.timeline : "";
    const rules = replica.databases.users.all.get("default")?.split(" ") ?? [];
    return {
      file: own.local.file,
      machines,
      historyId,
      generation,
      kekIds: kekSet.configuredIds.filter((id) => used.includes(id)),
      acceptsPassword: passwordDigest === null || rules.includes(`#${passwordDigest}`),
      backup: destination && { url: destination.url, timeline },
    };
  },
);

/** Connects to the ports of a joining machine. @returns the results of `probePort`. */
export const probePortsCall = definePeerCall(
  "probe-ports",
  { idempotent: true },
  async (replica: Replica, { address, mark }: { address: string; mark: string }) => {
    machinesOf(replica);
    if (!/^[0-9a-f]{32}$/.test(mark)) throw new StrongroomError("PEER_REFUSED", "no mark");
    return Promise.all(portsOf(address).map((one) => probePort(one, mark)));
  },
);
