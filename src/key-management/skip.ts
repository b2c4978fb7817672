/**
 * Skips the log entry at which the node halted. The operator's authenticated skip entry names that
 * entry by index and digest, and its reason stays in the history. A halted node proposes nothing,
 * so the skip is appended directly to the log. The node then reads up to it and continues, at once
 * if its memory is intact, otherwise after a restart. Hazard: the skipped entry's changes are lost.
 * So only an operator may skip. `skip-in-cluster.ts` does it for a log that several nodes share.
 * @module
 */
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
import type { Stamp } from "../formats/codec/stamp.ts";
import type { Applied, RequestId } from "../replica/api/key-api.ts";
import { endOldWaits } from "../replica/old-waits.ts";
import type { GroupRuntime } from "../replica/replica.ts";
import { doneBefore, type KeyOperation, requestBytesOf } from "./operation.ts";
import { skipInCluster } from "./skip-in-cluster.ts";

/**
 * KeyOperations.skip.
 * @throws KEY_SKIP_REFUSED; LOG_* if the log cannot be written; the error of a later entry that
 *   halts the node again.
 */
export async function skip(
  work: KeyOperation,
  request: RequestId,
  index: number,
  reason: string,
): Promise<Applied> {
  const id = requestBytesOf(request);
  const { runtime } = work;
  if (runtime.deps.cluster !== null) {
    needHaltedAt(runtime, index);
    return skipInCluster(runtime, index, reason);
  }
  return work.exclusive(async () => {
    const event = runtime.deps.state.history.find(id);
    if (event !== null) return doneBefore("skip")(event);
    const { awaited } = work;
    if (awaited?.request.equals(id) === true && awaited.index === index)
      return { appliedIndex: awaited.appliedIndex, changed: false };
    const load = checkSkip(runtime, index, reason);
    if (awaited?.index === index)
      throw new StrongroomError(
        "KEY_SKIP_REFUSED",
        "this entry is already skipped: restart the node",
      );
    const at = await append(runtime, load, index, reason, work.stamp(id));
    if (!canGoOn(runtime)) {
      work.awaited = { request: id, index, appliedIndex: at };
      runtime.node.alarm("restart-needed", "the next start skips the entry");
    } else await goOn(runtime);
    return { appliedIndex: at, changed: true };
  });
}

function refuse(why: string): never {
  throw new StrongroomError("KEY_SKIP_REFUSED", why);
}

function needHaltedAt({ applier }: GroupRuntime, index: number): void {
  if (applier.haltedBy === null) refuse("the node has not halted");
  if (applier.haltedAt === 0) refuse("the node did not halt at a log entry");
  if (index !== applier.haltedAt) refuse(`the node halted at entry ${applier.haltedAt}`);
}

function checkSkip(runtime: GroupRuntime, index: number, reason: string): Incarnation {
  const { node, deps } = runtime;
  const bytes = Buffer.byteLength(reason, "utf8");
  if (bytes === 0 || bytes > reasonBytesMax)
    refuse(`the reason must have 1 to ${reasonBytesMax} bytes`);
  needHaltedAt(runtime, index);
  const load = deps.state.current.get(node.identity.fullNodeId);
  return load ?? refuse("the node is not registered as a writer");
}

/**
 * Appends the entry behind all entries of the session.
 * @returns its index.
 */
async function append(
  runtime: GroupRuntime,
  load: Incarnation,
  index: number,
  reason: string,
  stamp: Stamp,
): Promise<number> {
  const { macs, keeper } = runtime.node;
  const { state, place, log } = runtime.deps;
  const { sha256 } = state.deps;
  let digest: Buffer = Buffer.alloc(0);
  let next: Uint8Array = noLogDigest;
  let previous: Uint8Array = noLogDigest;
  let seq = load.lastSeq;
  for await (const { index: at, entry } of log.follow(index as LogIndex, log.last)) {
    const header = entryHeaderIn(entry);
    if (at === index + 1 && header !== null) next = Buffer.from(header.previous);
    previous = logDigestOf(entry, sha256);
    // If no entry follows the skipped one, the skip entry is the next entry.
    if (at === index) [digest, next] = [sha256(entry), previous];
    if (header?.session === load.session && header.seq === seq + 1) seq++;
  }
  const header = { keyId: 0, session: load.session, seq: seq + 1, previous };
  const proposal = proposeChange({ kind: "skip", index, digest, next, reason }, stamp);
  const { cluster } = keeper.document;
  const { session } = load;
  const at = { cluster, group: place.group, session, seq: seq + 1, previous };
  const payload = payloadOf(proposal, at, state, macs);
  const entry = Buffer.alloc(entryHeaderBytes + payload.length);
  writeEntryHeader(entry, 0, header);
  payload.copy(entry, entryHeaderBytes);
  return new Promise((resolve, reject) => {
    log.append(entry, (error, where) => (error === null ? resolve(where) : reject(error)));
  });
}

/** False if the entry was applied partly, or if this start has no session of its own yet. */
function canGoOn({ machine, executor, deps }: GroupRuntime): boolean {
  return !machine.midEntry && deps.session.session !== 0n && !executor.effectsPending;
}

async function goOn(runtime: GroupRuntime): Promise<void> {
  const { applier, proposer, engine } = runtime;
  await proposer.drained();
  await applier.resume();
  proposer.restart();
  proposer.refuse(null);
  const ended = endOldWaits(runtime);
  engine.progressed();
  await ended;
}
