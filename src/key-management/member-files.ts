/**
 * Keeps each machine's member file wrapped by the same KEKs as the data keys. Hazard: a machine
 * needs that file to start etcd, so no KEK is removed until every machine has stored a copy that it
 * can unwrap with another one. All of this does nothing with an external etcd.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { TurnQueue } from "../base/turn-queue.ts";
import { waitUntil } from "../base/wait-until.ts";
import { wrappedDeks } from "../control/deks.ts";
import { activeKey } from "../control/document.ts";
import type { LocalMachine } from "../replica/api/machine-api.ts";
import type { NodeContext } from "../replica/node-context.ts";
import { definePeerCall } from "../replica/peers/peer-call.ts";
import type { Replica } from "../replica/replica.ts";
import { liveOthers } from "../storage/log/cluster-log.ts";

/** `keyTurns` cannot be used, because the leader holds it while it calls itself. */
const turns = new WeakMap<LocalMachine, TurnQueue>();

/** Runs one change of the file at a time, so that the secret stays the same while it is wrapped. */
export function inMemberFileTurn<T>(local: LocalMachine, work: () => Promise<T>): Promise<T> {
  return turns.getOrInsertComputed(local, () => new TurnQueue()).run(work);
}

async function withFile(node: NodeContext, work: (local: LocalMachine) => Promise<unknown>) {
  const local = node.cluster?.machine;
  if (local !== undefined) await inMemberFileTurn(local, () => work(local));
}

/** Wraps the secret with each of these KEKs that the node has. @throws KEK_* if none works. */
export async function wrapWith(
  { kekSet }: NodeContext,
  local: Pick<LocalMachine, "wrap">,
  kekIds: readonly string[],
) {
  const fresh: Record<string, string> = {};
  let failure: StrongroomError | null = null;
  for (const id of kekSet.configuredIds.filter((one) => kekIds.includes(one)))
    try {
      // A newly opened KEK uses the newest version of its key.
      const kek = await kekSet.openNamed(id);
      fresh[id] = await local.wrap(kek).finally(() => kekSet.of(id) === kek || kek.close());
    } catch (error) {
      if (!isStrongroomError(error)) throw error;
      failure = error;
    }
  if (Object.keys(fresh).length > 0) return { fresh, failure };
  throw failure ?? new StrongroomError("KEK_NOT_CONFIGURED", kekIds.join(", "));
}

/** @returns the error of a KEK that has failed, whose earlier copy is kept. */
async function align(node: NodeContext, local: LocalMachine): Promise<StrongroomError | null> {
  const { document } = node.keeper;
  const all = wrappedDeks(document.keys).flatMap(({ wrappedKeys }) => wrappedKeys);
  const kekIds = [...new Set(all.map(({ kekId }) => kekId))].sort();
  // The index key is never rotated, so its copies change only in a rewrap.
  const copies = document.keys.get(activeKey(document, "index"))?.wrappedKeys ?? [];
  const ids = kekIds.map((id) => `${id} ${node.kekSet.configuredIds.includes(id)}`);
  const facts = Buffer.concat([Buffer.from(ids.join()), ...copies.map(({ bytes }) => bytes)]);
  const digest = node.primitives.sha256(facts).toString("hex");
  if (local.file.alignedWith === digest) return null;
  const { fresh, failure } = await wrapWith(node, local, kekIds);
  const kept = Object.entries(local.file.wrapped).filter(([id]) => kekIds.includes(id));
  const wrapped = { ...Object.fromEntries(kept), ...fresh };
  await local.update({ wrapped, alignedWith: failure === null ? digest : "" });
  return failure;
}

const addKeksCall = definePeerCall(
  "member-file-add",
  { idempotent: true },
  ({ node }: Replica, kekIds: readonly string[]) =>
    withFile(node, async (local) => {
      const { fresh } = await wrapWith(node, local, kekIds);
      await local.update({ wrapped: { ...local.file.wrapped, ...fresh } });
    }),
);

const alignCall = definePeerCall(
  "member-file-align",
  { idempotent: true },
  async ({ node }: Replica, keyringIndex: number) => {
    const isCurrent = (): boolean => node.keeper.document.appliedIndex >= keyringIndex;
    if (!(await waitUntil(node, { pollMs: 50, deadlineMs: 30_000 }, isCurrent)))
      throw new StrongroomError("PEER_BEHIND", `it has not applied entry ${keyringIndex}`);
    await withFile(node, (local) => align(node, local));
  },
);

export const memberFileCalls = [addKeksCall, alignCall];

/**
 * Call before a KEK is removed.
 * @param kekIds - The KEKs that remain.
 * @throws KEY_NODE_DOWN, KEK_*, PEER_UNREACHABLE.
 */
export async function requireMemberFilesOpen(replica: Replica, kekIds: readonly string[]) {
  const { node, cluster: log } = replica;
  const local = node.cluster?.machine;
  if (local === undefined || log === null) return;
  const down = (): string | undefined => {
    const running = [log.self, ...liveOthers(log)].map(({ peerAddress }) => peerAddress);
    return [...local.file.voters, ...local.file.learners].find((one) => !running.includes(one));
  };
  // The file lists a removed machine until the supervisor next reads etcd's members.
  if (!(await waitUntil(node, { pollMs: 100, deadlineMs: 5000 }, () => down() === undefined)))
    throw new StrongroomError("KEY_NODE_DOWN", `machine ${down()}`);
  await node.peers.atEveryNode(addKeksCall, kekIds);
}

/** Call after a rewrap. @throws KEK_*, PEER_BEHIND, PEER_UNREACHABLE. */
export async function alignMemberFiles({ node, control }: Replica): Promise<void> {
  if (node.cluster?.machine) await node.peers.atEveryNode(alignCall, control.keyringIndex);
}

/** Catches up on a rewrap that this machine has missed. */
export function addMemberFileJob({ node, jobs }: Replica): void {
  jobs.whileServing("member-file", { everyMs: 2000, alarm: "member-file-failed" }, () =>
    withFile(node, async (local) => {
      const failure = await align(node, local);
      if (failure !== null) throw failure;
    }),
  );
}
