/**
 * The parts of server commands that a node runs for the other nodes of its group.
 * @module
 */
import type { GroupCall } from "../group-calls.ts";
import { aclLogCall, aclLogResetCall } from "./administration/acl/log.ts";
import { configSetCall, resetStatsCall, rewriteCall } from "./administration/config.ts";
import { killCall, killCopiesCall } from "./connection/client/kill.ts";
import { listCall } from "./connection/client/list.ts";
import { pauseCall, unpauseCall } from "./connection/client/pause.ts";
import { unblockCall } from "./connection/client/unblock.ts";
import { infoCall } from "./introspection/info/group.ts";
import { histogramsCall, latencyResetCall, spikesCall } from "./introspection/latency.ts";
import { slowLogCall, slowLogResetCall } from "./introspection/slowlog.ts";

export const groupCalls: readonly GroupCall<never, unknown>[] = [
  aclLogCall,
  aclLogResetCall,
  configSetCall,
  histogramsCall,
  infoCall,
  killCall,
  killCopiesCall,
  latencyResetCall,
  listCall,
  pauseCall,
  resetStatsCall,
  rewriteCall,
  slowLogCall,
  slowLogResetCall,
  spikesCall,
  unblockCall,
  unpauseCall,
];
