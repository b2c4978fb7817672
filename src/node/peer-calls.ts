/**
 * The peer calls whose handlers take the replica. A node answers them as soon as it has opened its
 * group, so each handler checks that the replica is in the state that it requires.
 * @module
 */

import { timelineViewCall } from "../backup/write/fence.ts";
import { keepCall } from "../backup/write/group-retention.ts";
import { holdingCall } from "../backup/write/placement.ts";
import { probeKeyringCall } from "../cluster/doctor/examination.ts";
import { setupCall } from "../cluster/groups/group-setup.ts";
import { groupUserCalls } from "../cluster/groups/group-users.ts";
import { keyCalls } from "../cluster/keyring/key-forwarding.ts";
import { callBackCall } from "../cluster/machines/machines.ts";
import { rolloverCall } from "../cluster/machines/rollover.ts";
import { verifyStoreCall } from "../cluster/repair/store-repair.ts";
import { registeredEpochsCall, registerWriterCall } from "../cluster/storage-registration.ts";
import { leaveCall } from "../cluster/view.ts";
import { rewriteCall } from "../key-management/erasure/node-steps.ts";
import { erasureCalls } from "../key-management/erasure/operations.ts";
import { gateCalls } from "../key-management/gate.ts";
import { memberFileCalls } from "../key-management/member-files.ts";
import { proofCall } from "../key-management/members.ts";
import { confirmRemovalCall } from "../key-management/removed-wrapped-keys.ts";
import { KeyRequests } from "../key-management/requests.ts";
import { policiesCall } from "../replica/policies.ts";
import type { Replica } from "../replica/replica.ts";
import { searchCalls } from "../replica/search/groups/calls.ts";
import { changeUsersCall } from "../replica/shared/replicated-users.ts";
import { shareSettingsCall } from "../replica/shared/shared-settings.ts";
import { statusCall } from "../replica/status.ts";
import { enrollmentCall, probePortsCall } from "./enrollment.ts";

const replicaCalls = [
  statusCall,
  registerWriterCall,
  registeredEpochsCall,
  callBackCall,
  changeUsersCall,
  shareSettingsCall,
  leaveCall,
  probeKeyringCall,
  proofCall,
  confirmRemovalCall,
  enrollmentCall,
  probePortsCall,
  rolloverCall,
  verifyStoreCall,
  setupCall,
  timelineViewCall,
  holdingCall,
  keepCall,
  policiesCall,
  ...memberFileCalls,
  ...groupUserCalls,
  ...gateCalls,
  ...keyCalls,
  ...erasureCalls,
];

/** Routes these calls to this replica, replacing any earlier one. */
export function serveReplicaCalls(replica: Replica): void {
  const { peers } = replica.node;
  peers.serve(replica, replicaCalls);
  peers.serve(replica.search.groups.local, searchCalls);
  peers.serve(new KeyRequests(replica), [rewriteCall]);
}
