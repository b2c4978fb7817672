/**
 * Lists, examines and removes the machines of a cluster that runs its own etcd. Hazard: etcd holds
 * only the most recent part of the log, so the last node with a complete store must never be
 * removed.
 * @module
 */
import { isDeepStrictEqual } from "node:util";
import { splitAddress } from "../../base/address.ts";
import { assert } from "../../base/assert.ts";
import type { KeyId } from "../../base/brand.ts";
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import { activeKey, type KeyringFileDocument } from "../../control/document.ts";
import { askPositions } from "../../replica/api/ask-positions.ts";
import type {
  LocalMachine,
  MachineReport,
  MachineStatus,
  Machines,
  MemberFile,
  RolloverProgress,
} from "../../replica/api/machine-api.ts";
import { faultToleranceOf } from "../../replica/api/machine-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { Replica } from "../../replica/replica.ts";
import { statusCall } from "../../replica/status.ts";
import {
  type ClusterLog,
  liveOthers,
  type Member,
  mayLead,
  type StorageReport,
} from "../../storage/log/cluster-log.ts";
import { inTime } from "../doctor/examination.ts";
import { addressOf, clientUrlOf } from "./addresses.ts";
import { type RespondingNode, reportMachines } from "./report.ts";
import { advanceRollover } from "./rollover.ts";
import { encodeToken } from "./token.ts";

/**
 * How the removal of an etcd member is retried. A failed change of etcd's membership can leave a
 * lock behind, so the deadline is longer than that lock's lifetime.
 */
const removalRetries = { backoff: 500, deadlineMs: 25_000 };
/**
 * How a transfer of etcd's leadership is retried, because etcd abandons a transfer that has not
 * succeeded within an election timeout.
 */
const moveRetries = { backoff: 500, attemptsMax: 3 };
const statusMsMax = 2000;

/**
 * Asks another node to connect to the node process named in the request, in order to test whether
 * that process's peer port can be reached.
 * @returns false if that process has not answered in time.
 */
export const callBackCall = definePeerCall(
  "call-back",
  { idempotent: true, timeoutMs: statusMsMax + 500 },
  async ({ cluster, node }: Replica, incarnation: string): Promise<boolean> => {
    const member = cluster?.members.find((one) => one.incarnation === incarnation);
    if (member === undefined) throw new StrongroomError("PEER_BEHIND");
    const ask = () => node.peers.atNode(member, statusCall);
    return !((await inTime(ask, node.scheduler, statusMsMax)) instanceof Error);
  },
);

/** Finds a machine by its node id, its address, or its host if no other machine has that host. */
export function findMachine<T extends Pick<MachineStatus, "address" | "nodeId">>(
  machines: readonly T[],
  name: string,
): T | undefined {
  const found = machines.filter(({ nodeId, address }) =>
    [nodeId, address, address.replace(/:\d+$/, ""), splitAddress(address).host].includes(name),
  );
  return name !== "" && found.length === 1 ? found[0] : undefined;
}

/** @throws CLUSTER_LAST_NODE unless a machine other than `leaving` has all the data. */
export function requireOtherStore(machines: readonly MachineStatus[], leaving: MachineStatus) {
  if (!machines.some((one) => one !== leaving && one.hasStore))
    throw new StrongroomError("CLUSTER_LAST_NODE", `machine ${leaving.address}`);
}

/** Builds the token with which a new machine joins the cluster (`cluster join`). */
export function tokenOf(document: KeyringFileDocument, { etcdId, nodes }: MemberFile): string {
  const peerKeyId = activeKey(document, "peer") as KeyId;
  const wrapped = (document.keys.get(peerKeyId)?.wrappedKeys ?? []).map(({ kekId, bytes }) => [
    kekId,
    bytes.toBase64(),
  ]);
  const clusterId = document.cluster.toString("hex");
  return encodeToken({ clusterId, etcdId, peerKeyId, wrapped: Object.fromEntries(wrapped), nodes });
}

export class NodeMachines implements Machines {
  readonly local: LocalMachine;
  private readonly replica: Replica;
  private readonly log: ClusterLog;

  private constructor(replica: Replica, local: LocalMachine) {
    assert(replica.cluster !== null);
    this.replica = replica;
    this.log = replica.cluster;
    this.local = local;
  }

  /** Returns null unless the cluster runs its own etcd, as one from `cluster init` does. */
  static of(replica: Replica): NodeMachines | null {
    const local = replica.node.cluster?.machine;
    return local === undefined ? null : new NodeMachines(replica, local);
  }

  get learners(): readonly string[] {
    return this.local.file.learners;
  }

  private get running() {
    return [this.log.self, ...liveOthers(this.log)];
  }

  private nodeAt(address: string): string {
    const running = this.running.find(({ peerAddress }) => peerAddress === address);
    return running?.nodeId ?? this.local.file.nodes[address] ?? "";
  }

  private get nodes(): Record<string, string> {
    const { voters, learners } = this.local.file;
    const pairs = [...voters, ...learners].map((address) => [address, this.nodeAt(address)]);
    return Object.fromEntries(pairs.filter(([, nodeId]) => nodeId !== ""));
  }

  /**
   * Records each machine's node id in this machine's configuration (the member file), so that an
   * operator can still refer to a failed machine by its node id.
   */
  async rememberNodes(): Promise<void> {
    const { nodes, local } = this;
    if (!isDeepStrictEqual(nodes, local.file.nodes)) await local.update({ nodes });
  }

  async list(): Promise<MachineStatus[]> {
    const indexMin = Math.max(1, this.log.first - 1);
    const [members, answers] = await Promise.all([
      this.local.members.examine(),
      askPositions(this.replica.node.peers, this.running),
    ]);
    return members.map((member) => {
      const address = addressOf(member);
      const answer = answers.find((one) => one.report && one.member.peerAddress === address);
      const report = answer?.report;
      // A node that is neither applying the log nor halted may have data that has diverged from the
      // group's, so its data does not count. The exception is a lost log, which no node can follow.
      const isOfLog = this.log.isLost || report?.follows === true || Boolean(report?.haltReason);
      return {
        address,
        memberId: member.id,
        nodeId: this.nodeAt(address),
        isVoter: !member.isLearner,
        isMemberUp: member.isUp,
        isNodeUp: report !== undefined,
        hasStore: isOfLog && (report?.position.index ?? 0) >= indexMin,
        neverLeads: answer !== undefined && !mayLead(answer.member),
      };
    });
  }

  /**
   * True if the other nodes cannot connect to this node's peer port. They have to be asked, because
   * a node can always reach itself.
   */
  private async isUnreachable(): Promise<boolean> {
    const ask = (member: Member) =>
      this.replica.node.peers
        .atNode(member, callBackCall, this.log.self.incarnation)
        .catch((error) => {
          // An error says nothing about this node's port: the node that was asked is down, or has
          // not yet seen this node's heartbeat in etcd.
          if (!isStrongroomError(error)) throw error;
          return null;
        });
    const replies = await Promise.all(liveOthers(this.log).map(ask));
    return replies.includes(false) && !replies.includes(true);
  }

  /**
   * Reports the state of all machines, even if etcd has no majority.
   * @param members - All nodes, including those whose heartbeats in etcd have stopped.
   */
  async report(
    storage: Promise<StorageReport>,
    members: readonly Member[],
  ): Promise<MachineReport> {
    const { peers, scheduler } = this.replica.node;
    const { file } = this.local;
    const indexMin = Math.max(1, this.log.first - 1);
    const ask = async (member: Member): Promise<RespondingNode[]> => {
      const status = await inTime(() => peers.atNode(member, statusCall), scheduler, statusMsMax);
      if (status instanceof Error) return [];
      const { nodeId, state, writesRefused, appliedIndex, cluster } = status;
      // A full etcd makes every node look cut off from the leader. Do not blame the nodes for that,
      // because the full etcd is reported as a separate problem.
      const isCutOff = Boolean(cluster?.cutOff) && !this.log.space.isFull;
      const isWell = state === "serving" && !writesRefused && !cluster?.incapable && !isCutOff;
      const isReady = isWell && appliedIndex >= indexMin;
      return [{ address: member.peerAddress, nodeId, isReady, neverLeads: !mayLead(member) }];
    };
    const asked = Promise.all(members.map(ask));
    const [examined, nodes, isHidden] = await Promise.all([storage, asked, this.isUnreachable()]);
    const reached = nodes
      .flat()
      .filter(({ nodeId }) => !isHidden || nodeId !== this.log.self.nodeId);
    // Expect no answer from a node that is still opening its store or is blocked by a long request.
    const running = members.filter(({ alive, index, isBusy }) => alive && index && !isBusy);
    const addresses = [this.log.self, ...running].map(({ peerAddress }) => peerAddress);
    return reportMachines(file, examined, reached, addresses);
  }

  async moveEtcdLeader(from: string, to: string): Promise<void> {
    const { members } = this.local;
    const move = async (): Promise<void> => {
      const fit = (await members.examine()).filter((one) => !one.isLearner && one.isUp);
      const others = fit.map(addressOf).filter((address) => address !== from);
      const target = others.includes(to) ? to : (others.at(0) ?? to);
      await members.moveLeader(clientUrlOf(target), clientUrlOf(from));
    };
    await retry(this.replica.node, moveRetries, move);
  }

  token(): string {
    return tokenOf(this.replica.node.keeper.document, { ...this.local.file, nodes: this.nodes });
  }

  async replaceAuthority(serialMin: number): Promise<RolloverProgress> {
    const machines = await this.list();
    // Refuse a list of machines that lacks this one. An attacker with a stolen etcd member can
    // forge the list for as long as this machine trusts the old certificates.
    if (!machines.some(({ nodeId }) => nodeId === this.log.self.nodeId))
      throw new StrongroomError("LOG_UNREACHABLE", "etcd does not list this machine");
    const progress = await advanceRollover(this.replica.node.peers, machines, serialMin);
    if (progress.isDone) await this.local.members.removeExtraUrls();
    return progress;
  }

  /**
   * Removes a machine from etcd's membership, if the cluster can do without it (see `isSpare`). The
   * supervisor process on that machine then stops the machine's node.
   * @returns the machine, or undefined if none has this name.
   * @throws MACHINE_IS_VOTER, CLUSTER_LAST_NODE, LOG_UNREACHABLE.
   */
  async remove(name: string): Promise<MachineStatus | undefined> {
    const machines = await this.list();
    const found = findMachine(machines, name);
    if (found === undefined) return undefined;
    // If the machine's node is running, its etcd member may only be restarting, so treat the
    // machine as a working voter.
    if (found.isVoter && (found.isNodeUp || found.isMemberUp)) {
      const { failoverProblem } = faultToleranceOf(machines.filter((one) => one !== found));
      if (failoverProblem !== "")
        throw new StrongroomError(
          "MACHINE_IS_VOTER",
          `without ${found.address}, ${failoverProblem}`,
        );
      // Move etcd's leadership off the machine before removing it, or writes would have to wait for
      // an etcd election.
      await this.moveEtcdLeader(found.address, (this.log.leader ?? this.log.self).peerAddress);
    }
    requireOtherStore(machines, found);
    const remove = () => this.local.members.removeSpare(found.memberId);
    await retry(this.replica.node, removalRetries, remove);
    return found;
  }
}
