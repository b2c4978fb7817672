/**
 * The background jobs that only a node in a cluster runs.
 * @module
 */

import type { Job, JobOptions } from "../base/job.ts";
import { addMemberFileJob } from "../key-management/member-files.ts";
import type { Replica } from "../replica/replica.ts";
import { listChanges } from "../state/keyspace/slots/group-list.ts";
import type { ClusterLog, ClusterRoot } from "../storage/log/cluster-log.ts";
import type { OtherGroups } from "./groups/other-groups.ts";
import type { ClusterTrust } from "./groups/trust.ts";
import { checkMs, type KeyringPublisher } from "./keyring/keyring.ts";
import type { MachineSpeed } from "./leadership/speed.ts";
import { attractEtcdLeader } from "./machines/etcd-leader.ts";
import { NodeMachines } from "./machines/machines.ts";
import { addEntryRepairJob } from "./repair/entry-repair.ts";
import type { StorageRegistration } from "./storage-registration.ts";

/** The delay before a background job runs again if it has failed or has more work to do. */
const retryMs = 200;

interface ClusterJobParts {
  readonly log: ClusterLog;
  readonly root: ClusterRoot;
  readonly trust: ClusterTrust;
  readonly speed: MachineSpeed | null;
  readonly registration: StorageRegistration;
  readonly publisher: KeyringPublisher;
  readonly otherGroups: OtherGroups;
  /** Makes one attempt to register this node's storage with the leader. */
  readonly register: () => Promise<void>;
}

/**
 * Adds the background jobs of a cluster node.
 * @returns the job that copies the group's wrapped encryption keys (the keyring document) to etcd.
 */
export function addClusterJobs(replica: Replica, parts: ClusterJobParts): Job {
  const { log, root, trust, speed, registration } = parts;
  const { jobs, engine, node } = replica;
  const every = (isDue: () => boolean) => ({ everyMs: retryMs, backoff: retryMs, isDue });
  addEntryRepairJob(replica, log);
  const machines = NodeMachines.of(replica);
  if (machines !== null) {
    addMemberFileJob(replica);
    const remembering = { everyMs: retryMs, alarm: "member-file-failed" } as const;
    jobs.whileServing("machine-nodes", remembering, () => machines.rememberNodes());
    const deps = { scheduler: node.scheduler, alarm: node.alarm, machine: machines.local };
    if (speed !== null && node.options.keepLeader !== true)
      jobs.whileLeading("etcd-leader", {}, (signal) =>
        attractEtcdLeader({ ...deps, speed }, signal),
      );
  }
  const checking: JobOptions = { everyMs: 2000, backoff: 5000, alarm: "etcd-refuses" };
  for (const [name, check] of Object.entries(node.cluster?.accessChecks ?? {}))
    jobs.whileServing(`${name}-access`, checking, check);
  // Add this node to the group's list of nodes in etcd again after each reconnection to etcd,
  // because an operator may have removed the node while it was unreachable.
  let enrolled = log.self.incarnation;
  const mustEnroll = (): boolean => log.self.incarnation !== enrolled;
  jobs.whileServing("enrollment", every(mustEnroll), async () => {
    const { self } = log;
    await root.enroll(self);
    enrolled = self.incarnation;
  });
  const mustRegister = (): boolean =>
    !log.mayAppend && replica.state.fault === null && !registration.done;
  const registering = { ...every(mustRegister), alarm: "disk-full" } as const;
  jobs.whileServing("storage-registration", registering, parts.register);
  // When the leader has authenticated another group, it records that group in its own log, so
  // that all nodes of this group remember it.
  const changes = () => listChanges(engine.slots.rows, trust.accepted);
  const mustList = (): boolean => parts.otherGroups.isListCurrent && changes().length > 0;
  jobs.whileLeading("group-list", every(mustList), () => engine.slots.change(changes()));
  const owesIdentity = (): boolean => engine.identity.isOwed && replica.proposer.writes === 0;
  jobs.whileLeading("identity", every(owesIdentity), () => engine.identity.found());
  const publishing: JobOptions = {
    everyMs: checkMs,
    backoff: checkMs,
    isDue: () => replica.state.isRegisteredLeader && node.keeper.exists,
    alarm: "keyring-not-published",
  };
  return jobs.whileServing("keyring-publication", publishing, () => parts.publisher.publish());
}
