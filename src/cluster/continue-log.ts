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
import type { Replica } from "../replica/replica.ts";
import type { ClusterLog } from "../storage/log/cluster-log.ts";

/** Does nothing if the log contains this node's last entry. */
export async function continueLog(replica: Replica, log: ClusterLog): Promise<void> {
  const next = (replica.machine.appliedIndex + 1) as LogIndex;
  if (!(await hasLost(log, next))) return;
  const entry = await registrationEntry(replica);
  if (await log.adopt(next, entry)) replica.node.alarm("log-continued", `at entry ${next}`);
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
async function registrationEntry({ node, control, place, executor }: Replica): Promise<Buffer> {
  const { keeper, random, macs } = node;
  const incarnation = planIncarnation(control, keeper.document, random);
  const { session, log } = incarnation;
  await keeper.raiseEpochs(new Map([[log.dek, log.epoch]]));
  executor.planned(log.salt);
  const at = { session, seq: 0, previous: control.logDigest };
  const { cluster } = keeper.document;
  const proposal = proposeRegistration(incarnation, "log");
  const payload = payloadOf(proposal, { cluster, group: place.group, ...at }, control, macs);
  const entry = Buffer.alloc(entryHeaderBytes + payload.length);
  writeEntryHeader(entry, 0, { keyId: 0, ...at });
  payload.copy(entry, entryHeaderBytes);
  return entry;
}
