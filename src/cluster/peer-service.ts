/**
 * Answers other nodes' requests for this node's position in the log, a digest of its data, its
 * wrapped encryption keys, or a snapshot of its store. Some requests are refused while this node is
 * still waiting to join its group.
 * @module
 */

import { assert } from "../base/assert.ts";
import type { LogIndex } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import { migratedAt } from "../control/document.ts";
import type { Position } from "../control/positions.ts";
import { KeyRequests } from "../key-management/requests.ts";
import { Rotation } from "../key-management/rotation.ts";
import { durableCall, type PositionSource, positionCall } from "../replica/api/ask-positions.ts";
import type { DigestReport, KeyRange } from "../replica/api/doctor-api.ts";
import type { PositionReport } from "../replica/api/recovery-api.ts";
import { hasPlaintextSegments } from "../replica/keystate/key-usage.ts";
import { definePeerCall } from "../replica/peers/peer-call.ts";
import type { HeldFiles, SnapshotNeed, SnapshotSource } from "../replica/peers/peer-network.ts";
import type { Replica } from "../replica/replica.ts";
import { readGroupList } from "../state/keyspace/slots/group-list.ts";
import { RunningDigest } from "./doctor/running-digest.ts";
import { encodeDocument } from "./keyring/document.ts";
import { adoptCall } from "./recovery/recovery.ts";
import type { Waiting } from "./recovery/waiting.ts";
import { sendSnapshot } from "./repair/snapshot/send.ts";
import { hasNoEpochs } from "./storage-registration.ts";

/**
 * Asks a node for the digest of a range of Redis keys as of a future log entry. The caller polls:
 * its first call starts the computation, and the node abandons the computation after 15 seconds
 * without a call. A call with log index 0 only asks for the progress.
 */
export const digestCall = definePeerCall(
  "digest",
  { idempotent: true },
  (service: PeerService, { index, range }: { index: number; range: KeyRange }) =>
    service.digest(index, range),
);

/**
 * Asks a node for its group's keyring document (the group's identity and wrapped encryption keys),
 * encoded as a leader would write it to etcd.
 */
export const keyringCall = definePeerCall(
  "keyring-document",
  { idempotent: true },
  async ({ replica: { node } }: PeerService) => {
    assert(node.cluster !== null);
    return encodeDocument(node.keeper.document, node.cluster.root.place, node);
  },
);

export const serviceCalls = [positionCall, durableCall, digestCall, keyringCall, adoptCall];

/**
 * True if this node's data comes straight from a restored backup. A restore ends by rotating the
 * peer key, with which nodes authenticate each other. The data counts as fresh until another
 * process has appended to the log after that rotation.
 */
export function isFreshlyRestored(replica: Replica): boolean {
  if (!new Rotation(new KeyRequests(replica)).wasBecause("restore", "peer")) return false;
  const index = replica.control.active("peer")?.activated ?? 0;
  return replica.contains({ index, session: replica.position.session });
}

export function hasNeighbours(replica: Replica): boolean {
  const others = [...readGroupList(replica.engine.slots.rows).values()];
  return others.some(({ removed }) => !removed) && !isFreshlyRestored(replica);
}

export class PeerService implements PositionSource, SnapshotSource {
  /** The node's open copy of the data, which is replaced when the node installs a snapshot. */
  replica: Replica;
  /** The state of a node that has not joined its group yet, or null once it has joined. */
  waiting: Waiting | null = null;
  private readonly secret: Uint8Array;
  /**
   * The data digests that are being computed, most recently requested first. There can be two,
   * because two operators may be comparing different ranges of Redis keys at the same time.
   */
  private running: RunningDigest[] = [];

  /**
   * @param secret - A secret that all nodes of the group share. The snapshots that they send each
   *   other are encrypted under a key derived from it.
   */
  constructor(replica: Replica, secret: Uint8Array) {
    this.replica = replica;
    this.secret = secret;
  }

  /**
   * Makes this service answer requests from a store that the node has just opened. Called before
   * the node joins its group.
   */
  attach(replica: Replica, waiting: Waiting): void {
    // Call `hasNeighbours` only to fill a cache, because `position` needs the same data later, when
    // the store may be closed to receive a snapshot.
    hasNeighbours(replica);
    this.replica = replica;
    this.waiting = waiting;
  }

  async position(others: readonly Position[]): Promise<PositionReport> {
    const { replica } = this;
    const { node, store } = replica;
    const storeProblem = this.waiting?.corruption?.message ?? "";
    return {
      position: replica.position,
      contains: others.map((position) => replica.contains(position)),
      formerIndex: node.progress.formerIndex,
      generation: node.keeper.document.generation,
      isLogEncrypted: replica.control.logCutover > 0,
      hasData: store.durable.appliedIndex > 0 || !hasNoEpochs(node),
      hasNeighbours: this.waiting !== null && hasNeighbours(replica),
      follows: this.follows,
      settledIn: this.waiting?.settledIn ?? null,
      haltReason: replica.state.waitReason === null ? replica.applier.haltReason : storeProblem,
    };
  }

  private get follows(): boolean {
    const { state, entryGuard } = this.replica;
    // A node may skip log entries that it failed to apply, in the expectation that the group will
    // drop them. Until the log confirms that, the node's data may differ from that of the others.
    return state.isServing && state.fault === null && entryGuard.omittedFrom === 0;
  }

  async digest(index: number, { number, count }: KeyRange): Promise<DigestReport> {
    if (![index, number, count].every(Number.isSafeInteger) || number < 0 || number >= count)
      throw new StrongroomError("PEER_REFUSED", "no index or range");
    if (!this.follows) throw this.replica.state.fault ?? new StrongroomError("PEER_BEHIND");
    const all = this.running.filter(({ hasEnded }) => !hasEnded);
    const digest =
      all.find(({ range }) => range.number === number && range.count === count) ??
      new RunningDigest(this.replica, { number, count });
    this.running = [digest, ...all.filter((one) => one !== digest)];
    for (const old of this.running.splice(2)) old.stop();
    return digest.report(index);
  }

  async durable(): Promise<LogIndex> {
    const { flusher, store, storageKeys, machine, state } = this.replica;
    if (state.waitReason !== null) throw state.waitReason;
    // A node that is waiting to join its group does not know yet whether its store matches the log.
    if (this.waiting !== null) throw new StrongroomError("PEER_BEHIND");
    if (storageKeys.mayWrite && store.durable.appliedIndex < machine.appliedIndex)
      await flusher.flush();
    return store.durable.appliedIndex as LogIndex;
  }

  async *snapshot(need: SnapshotNeed, held: HeldFiles): AsyncGenerator<Buffer> {
    const { from, position } = need;
    const { replica, secret } = this;
    if (!this.follows || replica.machine.appliedIndex < from - 1 || !replica.contains(position))
      throw new StrongroomError("PEER_BEHIND", `at entry ${replica.machine.appliedIndex}`);
    if (replica.control.logCutover > 0 && hasPlaintextSegments(replica))
      throw new StrongroomError("PEER_BEHIND", "it has not finished `keys rewrite 0`");
    // Flush recent changes to disk before sending the store. A restarted node needs a leader's
    // permission to flush, but there may be no leader until the receiver has this snapshot. Such a
    // node therefore sends its store as it is, if that is recent enough.
    const indexMin = Math.max(
      1,
      from - 1,
      position.index,
      migratedAt(replica.node.keeper.document),
    );
    if (replica.storageKeys.mayWrite || replica.store.durable.appliedIndex < indexMin)
      await replica.flusher.flush();
    for await (const chunk of sendSnapshot(replica, secret, held, need)) {
      replica.entryGuard.noteSnapshotSent();
      yield chunk;
    }
  }
}
