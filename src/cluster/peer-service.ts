/**
 * Answers the calls of the other nodes of the cluster.
 * @module
 */
import type { LogIndex } from "../base/brand.ts";
import { StrongroomError } from "../base/errors.ts";
import type { Position } from "../control/positions.ts";
import {
  controlOpcodes,
  decodeRegistration,
  encodeRegistration,
} from "../formats/codec/control.ts";
import { noStamp } from "../formats/codec/stamp.ts";
import { erasureCall } from "../key-management/erasure/operations.ts";
import { keyOperations } from "../key-management/operations.ts";
import type { NodeStatus } from "../replica/api/api.ts";
import type { DigestReport } from "../replica/api/doctor-api.ts";
import type { HeldFiles, PeerCalls, SnapshotNeed } from "../replica/api/peer-api.ts";
import type { AdoptionOrder, PositionReport } from "../replica/api/recovery-api.ts";
import type { Replica } from "../replica/replica.ts";
import { ReplicatedUsers } from "../replica/shared/replicated-users.ts";
import { statusOf } from "../replica/status.ts";
import type { RowChange } from "../state/keyspace/stored-rows.ts";
import { RunningDigest } from "./doctor/running-digest.ts";
import { sharedOperations } from "./key-forwarding.ts";
import type { Waiting } from "./recovery/waiting.ts";
import type { SlotMigrations } from "./slots/slot-migrations.ts";
import { sendSnapshot } from "./snapshot/send.ts";
import { hasNoEpochs } from "./storage-registration.ts";

export class PeerService implements PeerCalls {
  /** Replaced when a snapshot has replaced the state of this node. */
  replica: Replica;
  /** Null before the node has joined its group, and if there is only one group. */
  slotMigrations: SlotMigrations | null = null;
  /** Null unless the node is about to enter its group, or waits. */
  waiting: Waiting | null = null;
  readonly admin: PeerCalls["admin"];
  private readonly secret: Uint8Array;
  private running: RunningDigest | null = null;

  /** @param secret - Shared by the members. Snapshots are encrypted under a key derived from it. */
  constructor(replica: Replica, secret: Uint8Array, admin: PeerCalls["admin"]) {
    this.admin = admin;
    this.replica = replica;
    this.secret = secret;
  }

  /** Registers the storage incarnation of another node. */
  async propose(request: Uint8Array): Promise<LogIndex> {
    const { replica } = this;
    if (replica.state.notLeader !== null) throw replica.state.notLeader;
    const registration = decodeRegistration(Buffer.from(request));
    const { control } = replica;
    if (control.keys.get(registration.dek)?.purpose !== "storage")
      throw new StrongroomError("CONTROL_KEY_PURPOSE", `key ${registration.dek}`);
    const stamp = { ...noStamp, timeMs: replica.node.clock.nowMs() };
    const body = encodeRegistration(registration, stamp);
    const proposal = { opcode: controlOpcodes.registration, body, opens: false };
    return (await replica.propose(proposal, null)) as LogIndex;
  }

  async status(): Promise<NodeStatus> {
    return statusOf(this.replica);
  }

  async position(others: readonly Position[]): Promise<PositionReport> {
    const { replica } = this;
    const { node, store } = replica;
    return {
      position: replica.position,
      contains: others.map((position) => replica.contains(position)),
      generation: node.keeper.document.generation,
      hasData: store.durable.appliedIndex > 0 || !hasNoEpochs(node),
      follows: this.follows,
      settledIn: this.waiting?.settledIn ?? null,
      haltReason: replica.state.waitReason === null ? replica.applier.haltReason : "",
    };
  }

  private get follows(): boolean {
    const { state, entryGuard } = this.replica;
    // The state of a node that has omitted entries is not certain before the verdict.
    return state.isServing && state.fault === null && entryGuard.omittedFrom === 0;
  }

  async digest(index: number): Promise<DigestReport> {
    if (!Number.isSafeInteger(index)) throw new StrongroomError("PEER_REFUSED", "no index");
    if (!this.follows) throw this.replica.state.fault ?? new StrongroomError("PEER_BEHIND");
    if (this.running?.hasEnded !== false) this.running = new RunningDigest(this.replica);
    return this.running.report(index);
  }

  async adopt(order: AdoptionOrder): Promise<void> {
    if (this.waiting === null) throw new StrongroomError("RECOVERY_INTERRUPTED");
    await this.waiting.adopt(order);
  }

  async durable(): Promise<LogIndex> {
    const { flusher, store, storageKeys, machine, state } = this.replica;
    if (state.waitReason !== null) throw state.waitReason;
    // The node has not compared its store with the log yet.
    if (this.waiting !== null) throw new StrongroomError("PEER_BEHIND");
    if (storageKeys.mayWrite && store.durable.appliedIndex < machine.appliedIndex)
      await flusher.flush();
    return store.durable.appliedIndex as LogIndex;
  }

  async slots(request: Buffer): Promise<Buffer> {
    if (this.slotMigrations === null) throw new StrongroomError("NODE_NOT_LEADER");
    return this.slotMigrations.answer(request);
  }

  async changeUsers(changes: readonly RowChange[]): Promise<boolean> {
    const { state, machine, proposer } = this.replica;
    if (state.notLeader !== null) throw state.notLeader;
    return new ReplicatedUsers(machine.databases.users, proposer).change(changes);
  }

  async leave(): Promise<void> {
    // Resolves only when the process ends.
    void this.replica.node.shutdown();
  }

  async keys(operation: string, args: readonly unknown[]): Promise<unknown> {
    const erasure = erasureCall(operation);
    if (erasure !== undefined) return erasure.run(this.replica, ...(args as never[]));
    const name = sharedOperations.find((one) => one === operation);
    if (name === undefined) throw new StrongroomError("PEER_REFUSED", `it asks for ${operation}`);
    const run = keyOperations(this.replica)[name] as (...all: unknown[]) => Promise<unknown>;
    return run(...args);
  }

  async *snapshot(
    { from, position }: SnapshotNeed,
    held: HeldFiles = new Map(),
  ): AsyncGenerator<Buffer> {
    const { replica, secret } = this;
    if (!this.follows || replica.machine.appliedIndex < from - 1 || !replica.contains(position))
      throw new StrongroomError("PEER_BEHIND", `at entry ${replica.machine.appliedIndex}`);
    yield* sendSnapshot(replica, secret, held);
  }
}
