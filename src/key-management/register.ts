/**
 * Writes the log entries that are required before the node can serve. Every start registers its
 * incarnation under new epochs, which are first made durable in the keyring file. The very first
 * start also creates the keys and enables encryption. A key with few epochs left is rotated.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import type { Encryption } from "../control/guards.ts";
import { planIncarnation, type RotatedPurpose } from "../control/planning.ts";
import { nextStep, proposalOf } from "../control/start.ts";
import { noStamp } from "../formats/codec/stamp.ts";
import type { Replica } from "../replica/replica.ts";
import { KeyRequests } from "./requests.ts";
import { Rotation } from "./rotation.ts";

/** @throws the reason if the registration is refused, in which case this node must not write. */
export async function register(replica: Replica, encryption: Encryption): Promise<void> {
  const purposes = await registerWriter(replica, encryption, () => true);
  await replica.role.endOldWaits();
  await replica.role.reportDrop();
  await rotateSoon(replica, purposes);
}

/**
 * Registers a new incarnation of this node, with new salts.
 * @param leads - Returns false once this node is no longer the leader, which stops further
 *   proposals.
 * @returns the purposes of the keys that have few epochs left.
 * @throws the reason if the registration is refused; NODE_NOT_LEADER.
 */
export async function registerWriter(
  replica: Replica,
  encryption: Encryption,
  leads: () => boolean,
): Promise<readonly RotatedPurpose[]> {
  const { keeper, random, clock } = replica.node;
  const { control, session, storageKeys, entryGuard } = replica;
  const incarnation = await keeper.take((document) => planIncarnation(control, document, random));
  replica.executor.planned(incarnation.log.salt);
  if (incarnation.storage !== null) replica.executor.planned(incarnation.storage.salt);
  for (;;) {
    const step = nextStep(control, incarnation, encryption);
    if (step === "serve") break;
    if (!leads()) throw new StrongroomError("NODE_NOT_LEADER");
    const stamp = { ...noStamp, timeMs: clock.nowMs() };
    const proposal = proposalOf(step, keeper.document, incarnation, stamp, entryGuard.omittedFrom);
    await replica.propose(proposal, proposal.opens ? incarnation.session : null);
    if (proposal.opens && leads()) {
      session.enter(incarnation.session);
      replica.proposer.restart();
    }
  }
  if (incarnation.storage !== null)
    storageKeys.registered(incarnation.storage.dek, incarnation.storage.epoch);
  return incarnation.rotateSoon;
}

/**
 * Rotates keys before startup does anything else that may fail, because every start uses up an
 * epoch. A failed rotation does not stop the node, because many epochs remain. It raises an alarm,
 * and a job in `policy.ts` retries it.
 * @throws the reason for a halt, or NODE_STOPPING.
 */
export async function rotateSoon(
  replica: Replica,
  purposes: readonly RotatedPurpose[],
): Promise<void> {
  const { state, node } = replica;
  const rotation = new Rotation(new KeyRequests(replica));
  for (const purpose of purposes) {
    try {
      await rotation.because("epochs", purpose);
    } catch (error) {
      if (state.haltedBy !== null || isStrongroomError(error, "NODE_STOPPING")) throw error;
      node.alarm("rotation-failed", error as Error);
      // The next rotation would wait for the same KEK.
      return;
    }
  }
}
