/**
 * Removes what a cycle has erased from the files of the cluster's own etcd, which keep old log
 * entries together with their wrapped keys. The leader deletes the entries, compacts, and
 * defragments one member at a time. It then waits until etcd has replaced the files of its own log,
 * which takes hours in an idle cluster, unless an operator is waiting and it writes filler.
 *
 * Hazards: a member does not respond while it is defragmented, so all others must be up and little
 * data may be live. The work never blocks a cycle, whose deadline does not depend on etcd. Only a
 * search of every machine's files counts as evidence. See docs/design/keys.md#erasure.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { hasFeature } from "../../base/feature-level.ts";
import { waitUntil } from "../../base/wait-until.ts";
import type { EtcdRemains, EtcdSearch, LocalMachine } from "../../replica/api/machine-api.ts";
import { purgeLog } from "../../replica/keystate/purge.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { EtcdRow } from "../../replica/shared/erasure-rows.ts";
import type { ExaminedMember } from "../../storage/log/etcd/members/plan.ts";
import { requireAllRunning } from "../members.ts";
import { clearing } from "../retirement.ts";
import { requireUploads } from "./backups.ts";
import type { ErasureReplica } from "./erasure-replica.ts";
import { atEveryNode, erasureStep } from "./peers.ts";
import { changeRows } from "./writes.ts";

/** A member copies this much in a fraction of a second, which causes no failover. */
const liveBytesMax = 16 * 2 ** 20;
/** A round of filler: 16 MiB to fill a file, or only enough entries to bring a snapshot nearer. */
const fillerCount = 1024;
const fillerBytes = 16 * 1024;
const roundPauseMs = 1000;
/** etcd looks for files to delete every 30 seconds. */
const hurryMsMax = 180_000;
/** Until then, etcd keeps all its entries in memory, and would send them to a new member. */
const raftEntriesMin = 5200;
/** An attempt may purge the log and read large files, so it is not repeated often. */
const attemptPauseMs = 300_000;

/** The leader's last attempt: when the next one is due, and what it has left to wait for. */
const attempts = new WeakMap<object, { readonly nextMs: number; readonly reason: string }>();

const blocked = (reason: string): StrongroomError => new StrongroomError("ERASE_BLOCKED", reason);

function ownEtcd({ node, control }: ErasureReplica): LocalMachine | undefined {
  return hasFeature(control.featureLevel, "erased-etcd-files") ? node.cluster?.machine : undefined;
}

/** The last cycle whose erased data is in no file of etcd, or 0. */
export function cleanedCycle({ erasures }: ErasureReplica): number {
  return erasures.get("etcd")?.cleanedCycle ?? 0;
}

export function isEtcdCleaningDue(replica: ErasureReplica): boolean {
  const { erasures, node } = replica;
  const isLeft = (erasures.get("cycle")?.number ?? 0) > cleanedCycle(replica);
  const nextMs = attempts.get(erasures)?.nextMs ?? 0;
  return isLeft && ownEtcd(replica) !== undefined && node.clock.monotonicMs() >= nextMs;
}

/** On the leader, why etcd's files are not clean yet. Otherwise empty. */
export function etcdCleaningDelay(replica: ErasureReplica): string {
  const isLeft = (replica.erasures.get("etcd")?.cycle ?? 0) > cleanedCycle(replica);
  return isLeft ? (attempts.get(replica.erasures)?.reason ?? "") : "";
}

export const searchEtcdCall = definePeerCall(
  "erasure.search-etcd",
  erasureStep,
  async ({ node }: ErasureReplica, search: EtcdSearch) => {
    const machine = node.cluster?.machine;
    if (machine === undefined) throw blocked("it does not run a member of etcd");
    const { address, memberId } = machine.file;
    return { address, memberId, remains: await machine.searchEtcd(search) };
  },
);

/** @throws ERASE_BLOCKED unless all members can be defragmented without a loss of the quorum. */
async function healthyMembers(machine: LocalMachine): Promise<ExaminedMember[]> {
  const members = await machine.members.examine();
  for (const { id, isUp, hasCaughtUp, isLearner } of members) {
    if (!isUp || !hasCaughtUp) throw blocked(`etcd's member ${id} is down or behind`);
    if (isLearner) throw blocked("etcd cannot defragment the member of a machine without a vote");
  }
  return members;
}

/** @throws ERASE_BLOCKED unless the files of every member were searched. */
async function searchAll(replica: ErasureReplica, machine: LocalMachine, search: EtcdSearch) {
  const found = await atEveryNode(replica, searchEtcdCall, search);
  const members = await machine.members.examine();
  const missed = members.find(({ id }) => !found.some(({ memberId }) => memberId === id));
  if (missed !== undefined) throw blocked(`no node runs beside etcd's member ${missed.id}`);
  return found.flatMap(({ address, remains }) => (remains ? { address, ...remains } : []));
}

async function defragment(replica: ErasureReplica, machine: LocalMachine): Promise<void> {
  const { cleaner } = machine;
  const members = await healthyMembers(machine);
  // The purge must not take entries that a node or the backup still needs.
  await requireAllRunning(replica);
  requireUploads(replica);
  await purgeLog(clearing(replica));
  await cleaner.compact();
  for (const { clientUrl } of members) {
    replica.state.requireLeader();
    await healthyMembers(machine);
    const { usedBytes } = await cleaner.statusOf(clientUrl);
    if (usedBytes > liveBytesMax) {
      const size = `${Math.ceil(usedBytes / 2 ** 20)} MiB`;
      throw blocked(`etcd holds ${size} of live data, so a defragmentation would delay writes`);
    }
    await cleaner.defragment(clientUrl);
  }
}

async function save(replica: ErasureReplica, change: Partial<EtcdRow>): Promise<void> {
  const { erasures } = replica;
  const row = erasures.get("etcd");
  const first = { cleanedCycle: 0, cycle: 0, index: 0, isDefragmented: false };
  await changeRows(replica, erasures.step("etcd", "", row, { ...first, ...row, ...change }));
}

/** What is left after a round, and the size of the filler that would help, if any does. */
interface Left {
  readonly reason: string;
  readonly fillerBytes: number | null;
}

function leftIn(found: readonly (EtcdRemains & { readonly address: string })[]): Left {
  const { address, path, kind } = found.find((one) => !one.kind.endsWith("-wal")) ?? found[0];
  const reason = `${path} on ${address} still has old entries`;
  if (kind === "other") throw blocked(`${reason}; delete it unless etcd is using it`);
  if (kind === "database") return { reason, fillerBytes: null };
  const isOpen = found.some((one) => one.kind === "open-wal");
  return {
    reason: `${reason}; etcd replaces it within hours, or at once after \`erase --wait\``,
    fillerBytes: isOpen ? fillerBytes : 0,
  };
}

/** Does whatever is possible without waiting. @returns null once the files are clean. */
async function round(replica: ErasureReplica, machine: LocalMachine): Promise<Left | null> {
  const { cycle, index, isDefragmented } = replica.erasures.get("etcd") as EtcdRow;
  if (!isDefragmented) await defragment(replica, machine);
  const inDatabases = isDefragmented
    ? []
    : await searchAll(replica, machine, { index, scope: "database" });
  if (inDatabases.length > 0) return leftIn(inDatabases);
  if (!isDefragmented) await save(replica, { isDefragmented: true });
  const found = await searchAll(replica, machine, { index, scope: "all" });
  if (found.some(({ kind }) => kind === "database")) await save(replica, { isDefragmented: false });
  if (found.length > 0) return leftIn(found);
  const [{ clientUrl }] = await healthyMembers(machine);
  if ((await machine.cleaner.statusOf(clientUrl)).appliedIndex < raftEntriesMin)
    return { reason: "etcd would still send the old entries to a new member", fillerBytes: 0 };
  await save(replica, { cleanedCycle: cycle });
  return null;
}

/**
 * Makes one attempt for a cycle whose keys have been retired. A failure only postpones the work,
 * and `etcdCleaningDelay` reports it.
 * @param hurries - Writes filler, and waits for a few minutes at most.
 * @param progressed - Called after each round. It throws once the leadership has ended.
 */
export async function cleanEtcd(
  replica: ErasureReplica,
  { cycle, hurries }: { readonly cycle: number; readonly hurries: boolean },
  progressed: () => void,
): Promise<void> {
  const { erasures, node, control } = replica;
  const machine = ownEtcd(replica);
  if (machine === undefined || cleanedCycle(replica) >= cycle) return;
  if (erasures.get("etcd")?.cycle !== cycle)
    await save(replica, { cycle, index: control.keyringIndex, isDefragmented: false });
  // The cycle repeats its step for as long as the backup fails.
  else if (!isEtcdCleaningDue(replica)) return;
  const note = (reason: string): void =>
    void attempts.set(erasures, { nextMs: node.clock.monotonicMs() + attemptPauseMs, reason });
  const policy = { pollMs: roundPauseMs, deadlineMs: hurries ? hurryMsMax : 0 };
  await waitUntil(node, policy, async () => {
    progressed();
    try {
      const left = await round(replica, machine);
      note(left?.reason ?? "");
      if (left === null) return true;
      if (hurries && left.fillerBytes !== null)
        await machine.cleaner.fill(fillerCount, left.fillerBytes);
      return false;
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      replica.state.requireLeader();
      note(error.code === "ERASE_BLOCKED" ? error.detail : error.message);
      // A slow response of etcd may pass within this attempt.
      return error.code !== "LOG_UNREACHABLE";
    }
  });
}
