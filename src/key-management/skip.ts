/**
 * Skips the log entry at which the node halted. The operator's authenticated skip entry identifies
 * that entry by index and digest, and its reason is kept in the history. A halted node cannot
 * propose, so the skip is appended directly to the log. The node then reads up to it and continues,
 * either immediately if its memory is intact, or after a restart. Hazard: the skipped entry's
 * changes are lost, so only an operator may skip an entry. `skipInCluster` does the same for a
 * shared log.
 * @module
 */

import { assert } from "../base/assert.ts";
import type { LogIndex } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import { payloadOf, proposeChange } from "../control/start.ts";
import type { Incarnation } from "../control/state.ts";
import { reasonBytesMax } from "../formats/codec/key-change.ts";
import {
  entryHeaderBytes,
  entryHeaderIn,
  logDigestOf,
  noLogDigest,
  writeEntryHeader,
} from "../formats/codec/log-entry.ts";
import { noStamp, type Stamp } from "../formats/codec/stamp.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import type { Replica } from "../replica/replica.ts";
import { appliedByMembers } from "./members.ts";
import { doneBefore, type KeyRequests, requestBytesOf } from "./requests.ts";

/**
 * Implements `KeyOperations.skip`.
 * @throws KEY_SKIP_REFUSED; LOG_* if the log cannot be written; the error from a later entry that
 *   halts the node again.
 */
export async function skip(
  requests: KeyRequests,
  request: RequestId,
  index: number,
  reason: string,
): Promise<Applied> {
  const id = requestBytesOf(request);
  const { replica } = requests;
  if (replica.cluster !== null) {
    requireHaltedAt(replica, index);
    return skipInCluster(replica, index, reason);
  }
  return requests.exclusive(async () => {
    const event = replica.control.history.find(id);
    if (event !== null) return doneBefore("skip")(event);
    const { awaited } = requests;
    if (awaited?.request.equals(id) === true && awaited.index === index)
      return { appliedIndex: awaited.appliedIndex, changed: false };
    const incarnation = checkSkip(replica, index, reason);
    if (awaited?.index === index)
      throw new StrongroomError(
        "KEY_SKIP_REFUSED",
        "this entry has already been skipped: restart the node",
      );
    const at = await append(replica, incarnation, index, reason, requests.stamp(id));
    if (!canContinue(replica)) {
      requests.awaited = { request: id, index, appliedIndex: at };
      replica.node.alarm("restart-needed", "the next start will skip the entry");
    } else await goOn(replica);
    return { appliedIndex: at, changed: true };
  });
}

/**
 * Skips the entry given by `--skip-entry`, at which a single node halted during startup. The caller
 * must reopen the group. In a cluster, the operator confirms with `skip`, which may delete more
 * entries.
 * @throws KEY_SKIP_REFUSED, LOG_*.
 */
export async function skipAtStart(replica: Replica): Promise<void> {
  const { skipping, clock } = replica.node;
  const { index } = skipping;
  const reason = "--skip-entry";
  const stamp = { ...noStamp, timeMs: clock.nowMs() };
  await append(replica, checkSkip(replica, index, reason), index, reason, stamp);
  skipping.clear();
}

function refuse(why: string): never {
  throw new StrongroomError("KEY_SKIP_REFUSED", why);
}

function requireHaltedAt({ state, applier }: Replica, index: number): void {
  if (state.haltedBy === null) refuse("the node has not halted");
  if (applier.haltedAt === 0) refuse("the node did not halt at a log entry");
  if (index !== applier.haltedAt) refuse(`the node halted at entry ${applier.haltedAt}`);
}

function checkSkip(replica: Replica, index: number, reason: string): Incarnation {
  const { node, control } = replica;
  const bytes = Buffer.byteLength(reason, "utf8");
  if (bytes === 0 || bytes > reasonBytesMax)
    refuse(`the reason must be 1 to ${reasonBytesMax} bytes long`);
  requireHaltedAt(replica, index);
  const incarnation = control.current.get(node.identity.fullNodeId);
  return incarnation ?? refuse("the node is not registered as a writer");
}

/**
 * Appends the entry after all other entries in the session.
 * @returns its index.
 */
async function append(
  replica: Replica,
  incarnation: Incarnation,
  index: number,
  reason: string,
  stamp: Stamp,
): Promise<number> {
  const { macs, keeper } = replica.node;
  const { control, place, log } = replica;
  const { sha256 } = control.deps;
  let digest: Buffer = Buffer.alloc(0);
  let next: Uint8Array = noLogDigest;
  let previous: Uint8Array = noLogDigest;
  let seq = incarnation.lastSeq;
  for await (const { index: at, entry } of log.follow(index as LogIndex, log.last)) {
    const header = entryHeaderIn(entry);
    if (at === index + 1 && header !== null) next = Buffer.from(header.previous);
    previous = logDigestOf(entry, sha256);
    // If no entry follows the skipped one, the skip entry is the next entry.
    if (at === index) {
      digest = sha256(entry);
      next = previous;
    }
    if (header?.session === incarnation.session && header.seq === seq + 1) seq++;
  }
  const header = { keyId: 0, session: incarnation.session, seq: seq + 1, previous };
  const proposal = proposeChange({ kind: "skip", index, digest, next, reason }, stamp);
  const { cluster } = keeper.document;
  const { session } = incarnation;
  const at = { cluster, group: place.group, session, seq: seq + 1, previous };
  const payload = payloadOf(proposal, at, control, macs);
  const entry = Buffer.alloc(entryHeaderBytes + payload.length);
  writeEntryHeader(entry, 0, header);
  payload.copy(entry, entryHeaderBytes);
  return new Promise((resolve, reject) => {
    log.append(entry, (error, where) => (error === null ? resolve(where) : reject(error)));
  });
}

/** False if the entry was partially applied, or if this process has no session of its own yet. */
function canContinue({ machine, executor, session }: Replica): boolean {
  return !machine.midEntry && session.session !== 0n && !executor.effectsPending;
}

async function goOn(replica: Replica): Promise<void> {
  const { applier, proposer, engine } = replica;
  await proposer.drained();
  await applier.resume();
  proposer.restart();
  proposer.refuse(null);
  const ended = replica.role.endOldWaits();
  engine.progressed();
  await ended;
}

/**
 * Lets a halted cluster node continue without the log entry at which it halted. If another node has
 * applied the entry, the problem is local, so this node copies that node's data and no write is
 * lost. If no node could apply it, the entry and all later ones are deleted. No client has received
 * a reply from them, because replies are sent only after an entry is applied. Hazard: a node that
 * is down may have applied the entry and replied to clients, so all nodes must be running.
 * @param index - The entry at which this node halted.
 * @param reason - Written to this node's log.
 * @throws KEY_SKIP_REFUSED, KEY_NODE_DOWN, PEER_UNREACHABLE, LOG_UNREACHABLE.
 */
async function skipInCluster(replica: Replica, index: number, reason: string): Promise<Applied> {
  const { alarm } = replica.node;
  const { cluster } = replica;
  assert(cluster !== null);
  const isAhead = (applied: readonly number[]): boolean => applied.some((at) => at >= index);
  if (isAhead(await appliedByMembers(replica, false))) {
    replica.entryGuard.requestCopy(index);
    alarm("entry-skipped", `entry ${index}, by copying another node: ${reason}`);
  } else {
    if (
      isAhead(await appliedByMembers(replica, true)) ||
      !(await cluster.discard(index as LogIndex))
    )
      throw new StrongroomError("KEY_SKIP_REFUSED", "the log has changed: run the command again");
    alarm("entry-skipped", `entry ${index} and all later ones: ${reason}`);
  }
  replica.node.skipping.clear();
  await replica.clusterRole.reopen();
  return { appliedIndex: index, changed: true };
}
