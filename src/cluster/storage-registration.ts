/**
 * Registers a follower as the only process that writes to its store (its data files), which
 * prevents two processes from encrypting with the same nonces. The registration is a log entry, so
 * the follower has to ask the leader to append it. Until the follower is registered, it cannot
 * write to its store, and keeps the changes that it applies in memory for as long as they fit.
 *
 * Hazard: someone may start a node from a copy of a data directory. To detect that, each
 * registration has a random salt and an *epoch*, which is a counter of the node's registrations. An
 * old copy presents an outdated epoch, and a clone of a running node presents the same epoch with a
 * different salt. Both are rejected without stopping any other node.
 * @module
 */

import type { Epoch } from "../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../base/errors.ts";
import { identityOf, planIncarnation } from "../control/planning.ts";
import {
  controlOpcodes,
  decodeRegistration,
  encodeRegistration,
} from "../formats/codec/control.ts";
import { epochMax, type Registration } from "../formats/codec/registration.ts";
import { noStamp } from "../formats/codec/stamp.ts";
import { definePeerCall } from "../replica/peers/peer-call.ts";
import type { Replica } from "../replica/replica.ts";
import { type ClusterLog, hasCandidate, type Member } from "../storage/log/cluster-log.ts";

/**
 * True if this node's data directory does not show that the node has ever started writing to it.
 * Either the directory is new, or its keyring file, which counts those starts, was rebuilt.
 */
export const hasNoEpochs = ({ keeper }: Replica["node"]): boolean =>
  [...keeper.document.keys.values()].every(({ localEpoch }) => localEpoch === 0);

/** For each key that encrypts data files, the number (epoch) of a node's latest start with it. */
type RegisteredEpochs = readonly (readonly [keyId: number, epoch: number])[];

function registeredEpochs({ control }: Replica, nodeId: string): RegisteredEpochs {
  const { node16, fullNodeId } = identityOf(nodeId);
  return [...control.keys.values()].flatMap(({ id, purpose }) => {
    const row = purpose === "storage" ? control.writer(id, node16) : null;
    return row?.fullNodeId === fullNodeId ? [[id, row.lastSeen] as const] : [];
  });
}

/**
 * Asks the leader how many starts the log records for a node, under each encryption key. A follower
 * cannot tell by itself, because it may not have applied all of those entries yet.
 * @throws NODE_NOT_LEADER.
 */
export const registeredEpochsCall = definePeerCall(
  "registered-epochs",
  { idempotent: true },
  async (replica: Replica, nodeId: string): Promise<RegisteredEpochs> => {
    if (replica.state.notLeader !== null) throw replica.state.notLeader;
    return registeredEpochs(replica, nodeId);
  },
);

/**
 * Refuses a data directory that is an old copy. Each start of a node is recorded both in the log
 * and in its data directory, so an old copy shows fewer starts than the log does. A new data
 * directory is always accepted.
 * @throws WRITER_ROLLED_BACK.
 */
export function refuseOldCopy(
  replica: Replica,
  registered = registeredEpochs(replica, replica.node.identity.id),
): void {
  const { node } = replica;
  if (hasNoEpochs(node)) return;
  const used = [...node.keeper.document.keys].filter(
    ([, { purpose, localEpoch }]) => purpose === "storage" && localEpoch > 0,
  );
  // Skip the encryption keys that are older than the last one that this data directory used, unless
  // they are still active. A directory that has replaced a lost one cannot know the node's earlier
  // starts under those keys.
  const newest = Math.max(0, ...used.map(([keyId]) => keyId));
  const active = replica.control.active("storage")?.id;
  for (const [keyId, lastSeen] of registered) {
    const known = node.keeper.epochOf(keyId);
    if (lastSeen <= known || (keyId < newest && keyId !== active)) continue;
    const detail = `epoch ${known} under key ${keyId}, but epoch ${lastSeen} is registered`;
    throw new StrongroomError("WRITER_ROLLED_BACK", detail);
  }
}

const noCandidate =
  "all running nodes have replica-priority 0; start another node, or restart one with a higher " +
  "priority";

/**
 * If the leader refuses to register this node with one of these errors, the node must stop. After
 * any other refusal, the node tries again.
 */
export const finalRefusals = ["NODE_ID_COLLISION", "WRITER_CLONED", "WRITER_ROLLED_BACK"] as const;
/**
 * Errors that mean that this node tried to register under an outdated encryption key. A retry can
 * succeed once the node has applied the key change from the log.
 */
const passing = ["CONTROL_KEY_NOT_ACTIVE", "CONTROL_KEY_UNKNOWN", "CONTROL_KEY_FENCED"] as const;
/**
 * If a new data directory replaces a lost one, the leader may mistake the node for a clone or an
 * old copy. That ends once the node has read about its earlier starts in the log, so a node with a
 * new data directory also retries after these two errors.
 */
const passingIfNew = [...passing, "WRITER_CLONED", "WRITER_ROLLED_BACK"] as const;

/**
 * Asks the leader to append a log entry that registers the calling follower as the only writer of
 * that follower's store. The call is safe to repeat, because a duplicate entry changes nothing.
 * @throws NODE_NOT_LEADER, and the reason for a refusal.
 */
export const registerWriterCall = definePeerCall(
  "register-writer",
  { idempotent: true },
  async (replica: Replica, request: Buffer): Promise<void> => {
    if (replica.state.notLeader !== null) throw replica.state.notLeader;
    const registration = decodeRegistration(request);
    if (replica.control.keys.get(registration.dek)?.purpose !== "storage")
      throw new StrongroomError("CONTROL_KEY_PURPOSE", `key ${registration.dek}`);
    const stamp = { ...noStamp, timeMs: replica.node.clock.nowMs() };
    const body = encodeRegistration(registration, stamp);
    await replica.propose({ opcode: controlOpcodes.registration, body, opens: false }, null);
  },
);

export class StorageRegistration {
  private readonly replica: Replica;
  private readonly log: ClusterLog;
  /**
   * The request for permission to write data files that this node has sent to the leader. If the
   * leader does not answer, the same request is sent again.
   */
  private planned: Registration | null = null;
  /**
   * The id of an encryption key that the leader has reported as no longer active. The node does not
   * try to register under that key again, because each attempt would add a rejected log entry.
   */
  private replaced: number | null = null;
  /** True if this node's data directory is new, and shows no earlier start of the node. */
  private isNew: boolean;
  /**
   * Each registration has an epoch, a number that must exceed the node's earlier ones. A new data
   * directory does not know those, so the node tries higher and higher epochs. This is the latest.
   */
  private triedEpoch = 0;
  private reported = "";
  /** True once the data directory is known not to be an old copy. */
  private isCompared = false;

  constructor(replica: Replica, log: ClusterLog) {
    this.replica = replica;
    this.log = log;
    const { keys } = replica.node.keeper.document;
    this.isNew = keys.size > 0 && hasNoEpochs(replica.node);
  }

  private get passing(): typeof passing | typeof passingIfNew {
    return this.isNew ? passingIfNew : passing;
  }

  /** False while this node still needs the leader's permission to write its data files. */
  get done(): boolean {
    const { control, storageKeys } = this.replica;
    const { needed } = storageKeys;
    return control.keyringIndex > 0 && (needed === 0 || storageKeys.isRegistered(needed));
  }

  /**
   * Makes one attempt to register this node as the writer of its store. Does nothing unless another
   * node is the leader.
   * @param again - Register again, even if the node's current registration is still valid.
   * @throws NODE_ID_COLLISION, WRITER_CLONED, WRITER_ROLLED_BACK: this node must stop.
   * @returns false if the caller should try again later.
   */
  async attempt(again = false): Promise<boolean> {
    if (this.done && !again) return true;
    const { storageKeys, control } = this.replica;
    const { leader, self } = this.log;
    if (leader?.alive !== true && !hasCandidate(this.log)) {
      this.report(new StrongroomError("CLUSTER_NO_LEADER", noCandidate));
      return false;
    }
    // After a restart, etcd may still name this node's previous process as the leader. That process
    // cannot answer, so wait for the next leader.
    if (control.keyringIndex === 0 || leader === null || leader.nodeId === self.nodeId)
      return false;
    this.isCompared ||= this.isNew || (await this.compareWith(leader));
    if (!this.isCompared) return false;
    if (storageKeys.needed === this.replaced || this.replica.isBehindKeyring) return false;
    if (again || this.planned?.dek !== storageKeys.needed) this.planned = await this.plan();
    const { dek, epoch } = this.planned;
    try {
      await this.replica.node.peers.atNode(
        leader,
        registerWriterCall,
        encodeRegistration(this.planned),
      );
    } catch (error) {
      const isOld = isStrongroomError(error, ...this.passing);
      if (!isStrongroomError(error) || (!isOld && isStrongroomError(error, ...finalRefusals)))
        throw error;
      if (isStrongroomError(error, "CONTROL_KEY_NOT_ACTIVE")) this.replaced = dek;
      if (isOld) this.planned = null;
      else if (!error.retryable) this.report(error);
      return false;
    }
    if (this.isNew) await this.recordFirst(dek, epoch);
    storageKeys.registered(dek, epoch);
    await this.rotateStore();
    return true;
  }

  /**
   * Asks the leader whether this data directory is an old copy, because this node may not yet have
   * applied the log entry that would reveal that. An old copy is recognized by its outdated start
   * number (epoch). Without this check, each retry would increment that number until the copy was
   * accepted.
   * @returns false if the leader has not answered. @throws WRITER_ROLLED_BACK.
   */
  private async compareWith(leader: Member): Promise<boolean> {
    const { peers, identity } = this.replica.node;
    const found = await peers.atNode(leader, registeredEpochsCall, identity.id).catch((error) => {
      if (!isStrongroomError(error)) throw error;
      if (!error.retryable) this.report(error);
      return null;
    });
    if (found !== null) refuseOldCopy(this.replica, found);
    return found !== null;
  }

  /**
   * Makes the store encrypt new data with the active encryption key. The log entry that created
   * that key is first flushed to disk. If the node loses its file of wrapped keys, it can then
   * rebuild that file without etcd.
   */
  private async rotateStore(): Promise<void> {
    const { control, store, flusher } = this.replica;
    const { created = 0, activated = 0 } = control.active("storage") ?? {};
    if (activated > created && created > store.durable.appliedIndex)
      await flusher.flushIfPossible();
    await store.rotate();
  }

  private report(error: Error): void {
    if (error.message !== this.reported) this.replica.node.alarm("registration-waits", error);
    this.reported = error.message;
  }

  /**
   * Prepares this node's next request for permission to write its data files. The request has a
   * random salt and a start number (epoch), which is saved in the data directory at once.
   *
   * A new data directory saves the number only after the leader has accepted it. Such a directory
   * may replace a lost one that had reached a higher number. If the lower number were saved, the
   * directory would be refused as an old copy after a restart or an election.
   */
  private async plan(): Promise<Registration> {
    const { control, node } = this.replica;
    const { storage } = await node.keeper.take((document) => {
      const { storage } = planIncarnation(control, document, node.random);
      if (storage === null) throw new StrongroomError("CONTROL_NOT_BOOTSTRAPPED");
      this.isNew &&= hasNoEpochs(node);
      if (this.isNew) {
        this.triedEpoch = Math.max(storage.epoch, Math.min(this.triedEpoch + 1, epochMax));
        return { storage: { ...storage, epoch: this.triedEpoch as Epoch }, epochs: new Map() };
      }
      refuseOldCopy(this.replica);
      return { storage, epochs: new Map([[storage.dek, storage.epoch]]) };
    });
    this.replica.executor.planned(storage.salt, this.passing);
    return storage;
  }

  /**
   * Saves the first start number (epoch) in a new data directory, once the leader has accepted that
   * number. This must happen before the node encrypts anything with it.
   */
  private async recordFirst(dek: number, epoch: number): Promise<void> {
    const { keeper } = this.replica.node;
    // Never lower the saved number, because this node may have become the leader in the meantime,
    // and saved a higher one.
    await keeper.take(() => ({
      epochs: new Map(epoch > keeper.epochOf(dek) ? [[dek, epoch]] : []),
    }));
  }
}
