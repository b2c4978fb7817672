/**
 * The peer calls whose handlers take the replica. A node answers them as soon as it has opened its
 * group, so each handler checks that the replica is in the state that it requires.
 * @module
 */
import { probeKeyringCall } from "../cluster/doctor/examination.ts";
import { keyCalls } from "../cluster/key-forwarding.ts";
import { registerWriterCall } from "../cluster/storage-registration.ts";
import { changeUsersCall, leaveCall } from "../cluster/view.ts";
import { erasureCalls } from "../key-management/erasure/operations.ts";
import { proofCall } from "../key-management/members.ts";
import { statusCall } from "../replica/status.ts";

export const replicaCalls = [
  statusCall,
  registerWriterCall,
  changeUsersCall,
  leaveCall,
  probeKeyringCall,
  proofCall,
  ...keyCalls,
  ...erasureCalls,
];
