/**
 * Continues the shared log with the state of this node, after the log has lost entries: somebody
 * restored etcd from a backup. The other nodes take a snapshot of this one. Hazard: entries that
 * only another node has applied are lost. So an operator chooses the node with the newest state.
 * docs/operations/etcd.md.
 * @module
 */
import type { LogIndex } from "../base/brand.ts";
import { isStrongroomError } from "../base/errors.ts";
import { planIncarnation } from "../control/planning.ts";
import { payloadOf, proposeRegistration } from "../control/start.ts";
import { entryHeaderBytes, writeEntryHeader } from "../formats/codec/log-entry.ts";
import type { GroupRuntime } from "../replica/replica.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";

/** Does nothing if the log contains this node's last entry. */
export async function continueLog(runtime: GroupRuntime, log: ClusterLog): Promise<void> {
  const next = (runtime.machine.appliedIndex + 1) as LogIndex;
  if (!(await hasLost(log, next))) return;
  const entry = await registrationEntry(runtime);
  if (await log.adopt(next, entry)) runtime.node.alarm("log-continued", `at entry ${next}`);
}

/** Asks for the next entry, which also tells the other nodes that entries are lost. */
async function hasLost(log: ClusterLog, next: LogIndex): Promise<boolean> {
  if (log.last >= next - 1) return false;
  const entries = log.follow(next);
  try {
    await entries.next();
    return false;
  } catch (error) {
    if (isStrongroomError(error, "LOG_LOST")) return true;
    throw error;
  } finally {
    await entries.return(undefined);
  }
}

/** An entry that follows the history of this node: the registration of a new session. */
async function registrationEntry({ node, deps, executor }: GroupRuntime): Promise<Buffer> {
  const { keeper, random, macs } = node;
  const { state, place } = deps;
  const load = planIncarnation(state, keeper.document, random);
  const { session, log } = load;
  await keeper.raiseEpochs(new Map([[log.dek, log.epoch]]));
  executor.planned(log.salt);
  const at = { session, seq: 0, previous: state.logDigest };
  const { cluster } = keeper.document;
  const proposal = proposeRegistration(load, "log");
  const payload = payloadOf(proposal, { cluster, group: place.group, ...at }, state, macs);
  const entry = Buffer.alloc(entryHeaderBytes + payload.length);
  writeEntryHeader(entry, 0, { keyId: 0, ...at });
  payload.copy(entry, entryHeaderBytes);
  return entry;
}
