/**
 * The cycle that removes deleted data from the files of all nodes, by re-encrypting the live data
 * under new keys and destroying the old ones. The leader runs it. The current step is a replicated
 * row and every step is idempotent, so a new leader can resume it. See
 * docs/design/keys.md#erasure.
 *
 * Hazard: a record that has been deleted, but is still live in some node's store, would be copied
 * to the new key. The keys are therefore rotated only after every node has flushed its deletions.
 * @module
 */

import { assert } from "../../base/assert.ts";
import { StrongroomError } from "../../base/errors.ts";
import { exponentialBackoff } from "../../base/retry.ts";
import { waitUntil } from "../../base/wait-until.ts";
import { keksOfRewrap } from "../../control/events.ts";
import { identityOf } from "../../control/planning.ts";
import type { KeyRow } from "../../control/state.ts";
import { type CycleStep, cycleSteps } from "../../replica/api/erasure-api.ts";
import { purgeLog } from "../../replica/keystate/purge.ts";
import type { CycleRow } from "../../replica/shared/erasure-rows.ts";
import { Args } from "../../state/commands/args.ts";
import { forgetEvaluated } from "../../state/commands/server/erasure.ts";
import { leftoverRow, SlotState } from "../../state/keyspace/slots/state.ts";
import { requireAllRunning } from "../members.ts";
import type { KeyRequests } from "../requests.ts";
import { clearing, retireAll } from "../retirement.ts";
import { Rotation } from "../rotation.ts";
import { requireUploads, takeCleanBase } from "./backups.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { countCall, flushCall, rewriteCall } from "./node-steps.ts";
import { cleanEtcd } from "./own-etcd.ts";
import { atEveryNode } from "./peers.ts";
import { requireEncryption } from "./schedule.ts";
import { changeRows, write } from "./writes.ts";

const pollMs = 20;
/** A small store is re-encrypted quickly, so polling starts fast and slows down. */
const pollBackoff = exponentialBackoff(pollMs, 1000, 1.25);
/** A slot migration, or a re-encryption without progress, is reported after this long. */
const stallMsMax = 60_000;

const fullIdOf = (id: bigint): string => id.toString(16).padStart(16, "0");

/**
 * Adds the nodes that etcd lists, and all nodes that have written under a key that is not retired.
 */
async function withHolders(
  replica: ErasureReplica,
  known: CycleRow["holders"],
): Promise<CycleRow["holders"]> {
  const { node, control } = replica;
  const listed = (await node.cluster?.root.nodes()) ?? [];
  const holders = { ...known };
  for (const { fullNodeId } of control.writers.values())
    holders[fullIdOf(fullNodeId)] ??= fullIdOf(fullNodeId);
  for (const name of [node.identity.id, ...listed.map(({ nodeId }) => nodeId)])
    holders[fullIdOf(identityOf(name).fullNodeId)] = name;
  return holders;
}

/** Records the start of the next cycle. The previous cycle must be done. */
export async function beginCycle(replica: ErasureReplica): Promise<void> {
  const { erasures, node } = replica;
  requireEncryption(replica);
  const last = erasures.get("cycle");
  assert(last === null || last.step === "done", "a cycle begins before the previous one is done");
  const holders = await withHolders(replica, last?.holders ?? {});
  const number = (last?.number ?? 0) + 1;
  const begun = { number, step: "prepare", beganMs: node.clock.nowMs(), holders } as const;
  const unknown = { index: 0, commitTs: "0", keys: [], keks: [], nodes: [], baseMs: 0 };
  const cycle = { ...begun, ...unknown, sinceIndex: last?.index ?? 0 };
  const steps = [
    erasures.step("cycle", "", last, cycle),
    erasures.step("due", "", erasures.get("due"), null),
  ];
  if (await changeRows(replica, ...steps))
    node.audit.note({ event: "erasure", what: "cycle", detail: { cycle: number } });
}

/** A migration in progress may hold copies of deleted keys, and leaves its keys at the source. */
async function awaitMoves(replica: ErasureReplica): Promise<void> {
  const { node, engine } = replica;
  const moves = (): string[] => {
    const state = new SlotState(engine.slots.rows);
    return state.sources.flatMap((source) => {
      const move = state.incoming(source);
      const isOpen = move?.state === "receiving" || move?.state === "complete";
      return isOpen ? [`${source} ${move.number}`] : [];
    });
  };
  const begun = moves();
  const haveEnded = await waitUntil(node, { pollMs, deadlineMs: stallMsMax }, () => {
    replica.state.requireLeader();
    return !engine.slots.rows.has(leftoverRow) && !moves().some((move) => begun.includes(move));
  });
  if (!haveEnded) throw new StrongroomError("ERASE_BLOCKED", "a slot migration has not finished");
}

/** Performs one step. @returns the results that later steps need. */
type Step = (
  replica: ErasureReplica,
  cycle: CycleRow,
  progressed: () => void,
  requests: KeyRequests,
) => Promise<Partial<CycleRow>>;

/** Deletes the data that clients can no longer read, but that is still live. */
const prepare: Step = async (replica) => {
  const index = replica.machine.appliedIndex;
  await awaitMoves(replica);
  if (!(await replica.node.keyTurns.run(() => replica.maintenance.deleteExpired())))
    throw replica.state.notLeader ?? replica.writeRefusal ?? new StrongroomError("NODE_STOPPING");
  await write(replica, forgetEvaluated, new Args());
  return { index };
};

export const lastCommitTs = ({ machine }: ErasureReplica): bigint =>
  (BigInt(machine.timeMs) << 16n) | BigInt(machine.timeLogical);

/**
 * The storage and log keys that have been used to encrypt data.
 * @param sinceIndex - Retired keys that became active after this are included, because a backup may
 *   still hold them.
 */
export function oldKeys({ control }: ErasureReplica, sinceIndex: number): KeyRow[] {
  return [...control.keys.values()].filter(
    ({ purpose, state, activated }) =>
      (purpose === "storage" || purpose === "log") &&
      activated > (state === "retired" ? sinceIndex : 0),
  );
}

/** The KEKs of these keys' rewraps. The history is bounded, and each retirement adds two events. */
function rewrapKeks({ control }: ErasureReplica, keys: readonly number[]): string[] {
  return [...control.history.events.values()]
    .filter(({ kind, keyId }) => kind === "rewrap" && keys.includes(keyId))
    .flatMap(({ detail }) => keksOfRewrap(detail));
}

const flush: Step = async (replica, cycle) => {
  const { machine, cluster } = replica;
  await requireAllRunning(replica);
  requireUploads(replica);
  // A node that joins from now on receives a snapshot, and cannot replay the old entries.
  if (cluster !== null) await purgeLog(clearing(replica));
  await atEveryNode(replica, flushCall, machine.appliedIndex);
  const holders = await withHolders(replica, cycle.holders);
  const keys = oldKeys(replica, cycle.sinceIndex).map(({ id }) => id);
  // A KEK that a rotation has left out may have wrapped a key that is already retired.
  const wrapped = [...replica.control.keys.values()].flatMap(({ wrappedKeys }) => wrappedKeys);
  return {
    commitTs: String(lastCommitTs(replica)),
    keys,
    keks: [...new Set([...wrapped.map(({ kekId }) => kekId), ...rewrapKeks(replica, keys)])],
    holders,
  };
};

const rotate: Step = async (replica, { keys }, _progressed, requests) => {
  const rotation = new Rotation(requests);
  for (const purpose of ["storage", "log"] as const)
    if (keys.includes(replica.control.active(purpose)?.id ?? 0))
      await rotation.because("erasure", purpose);
  return {};
};

const rewrite: Step = async (replica, { keys, commitTs }, progressed) => {
  const { machine, erasures, node } = replica;
  const index = machine.appliedIndex;
  let bytesLeft = -1;
  const policy = { pollMs: pollBackoff, deadlineMs: stallMsMax, progress: () => bytesLeft };
  const isDone = await waitUntil(node, policy, async () => {
    replica.state.requireLeader();
    const left = await atEveryNode(replica, rewriteCall, { index, keys, commitTs });
    const sum = left.reduce((all, one) => all + one);
    erasures.noteBytesLeft(Math.max(...left));
    if (sum !== bytesLeft && bytesLeft >= 0) progressed();
    bytesLeft = sum;
    return sum === 0;
  });
  if (isDone) return {};
  throw new StrongroomError("ERASE_BLOCKED", "re-encryption has stalled: is a disk full?");
};

const retireKeys: Step = async (replica, cycle, progressed, requests) => {
  const { machine, node } = replica;
  const { keys, commitTs } = cycle;
  // A node may have received an older store since the last step.
  await rewrite(replica, cycle, progressed, requests);
  requireUploads(replica);
  await retireAll(requests, keys, (keyId) => {
    node.audit.note({ event: "keys", what: "retire", detail: { keyId, reason: "erasure" } });
    progressed();
  });
  // A previous leader may have stopped before it removed the entries with wrapped keys.
  await purgeLog(clearing(replica));
  await replica.clusterRole.shareKeyring();
  const index = machine.appliedIndex;
  const nodes = await atEveryNode(replica, countCall, { index, keys, commitTs });
  return { nodes, keks: [...new Set([...cycle.keks, ...rewrapKeks(replica, keys)])] };
};

const backup: Step = async (replica, cycle, progressed) => {
  const erasures = replica.erasures.list("erasure");
  const hurries = erasures.some((one) => one.cycle === cycle.number && one.urgent);
  // This comes first, because etcd holds the least data right after the log has been purged.
  await cleanEtcd(replica, { cycle: cycle.number, hurries }, progressed);
  return { baseMs: await takeCleanBase(replica, cycle) };
};

const steps: Record<Exclude<CycleStep, "done">, Step> = {
  prepare,
  flush,
  rotate,
  rewrite,
  retire: retireKeys,
  backup,
};

/**
 * Runs the remaining steps of the current cycle.
 * @param progressed - Called after each step, and whenever a long step makes progress.
 * @throws the same errors as `requireLeader`, and any error that blocks a step.
 */
export async function continueCycle(
  replica: ErasureReplica,
  requests: KeyRequests,
  progressed: () => void,
): Promise<void> {
  const { erasures } = replica;
  for (
    let cycle = erasures.get("cycle");
    cycle !== null && cycle.step !== "done";
    cycle = erasures.get("cycle")
  ) {
    replica.state.requireLeader();
    const found = await steps[cycle.step](replica, cycle, progressed, requests);
    const next = { ...cycle, ...found, step: cycleSteps[cycleSteps.indexOf(cycle.step) + 1] };
    const ended = next.step === "done" ? [erasures.step("ended", next.number, null, next)] : [];
    await changeRows(replica, erasures.step("cycle", "", cycle, next), ...ended);
    progressed();
  }
}
