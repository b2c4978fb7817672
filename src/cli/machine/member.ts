/**
 * A machine's place in etcd's member list: it joins, follows the list, and notices its removal.
 * Hazard: only `cluster init` and a recovery may create an etcd, and a member that has lost its
 * files must never start under its old id.
 * @module
 */
import { isStrongroomError, StrongroomError } from "../../base/errors.ts";
import { retry } from "../../base/retry.ts";
import { abortable } from "../../base/timeout.ts";
import {
  addressOf,
  clientUrlOf,
  endpointsOf,
  peerUrlOf,
} from "../../cluster/machines/addresses.ts";
import { GrpcConnection } from "../../platform/net/grpc.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import { EtcdChannel, type EtcdServers } from "../../storage/log/etcd/client/channel.ts";
import { transactWithRetries } from "../../storage/log/etcd/client/retry.ts";
import { ClusterKeys } from "../../storage/log/etcd/format/keys.ts";
import { MemberList } from "../../storage/log/etcd/members/member-list.ts";
import type { JoinStep, ListedMember } from "../../storage/log/etcd/members/plan.ts";
import { EtcdConnections } from "./etcd-connections.ts";
import { type EtcdFlags, initialCluster } from "./etcd-process.ts";
import { omitSurvivors, recoverCommand } from "./hints.ts";
import type { Host } from "./host.ts";
import { withWaitingPorts } from "./waiting-ports.ts";

const retryMs = 250;
/** etcd needs a moment to start, and refuses changes for 5 s after a member has connected. */
const quietMs = 6000;

const progress: Partial<Record<JoinStep["kind"], string>> = {
  add: "this machine has been added, and cannot vote yet",
  "await-store": "copying the data, before the old machine is removed",
  "await-room":
    "waiting for two other machines to finish joining; if one of them is gone, run " +
    "`strongroom cluster remove MACHINE`",
  "await-pair": "this machine will vote once another new machine has caught up",
};

export function clusterFull(deadLearner: string | undefined): StrongroomError {
  if (deadLearner === undefined) return new StrongroomError("JOIN_CLUSTER_FULL", "it has five");
  const advice =
    "one without a vote is down or still starting; " +
    `if it is gone, run \`strongroom cluster remove ${deadLearner}\``;
  return new StrongroomError("JOIN_CLUSTER_FULL", advice);
}

export class Member {
  readonly servers: EtcdServers;
  readonly connections = new EtcdConnections();
  private readonly endpoints: string[] = [];
  private readonly host: Host;
  private readonly list: MemberList;
  private readonly signal: AbortSignal;

  constructor(host: Host, signal: AbortSignal) {
    this.host = host;
    this.signal = signal;
    const connect = (url: string) => new GrpcConnection(url, host.tls.current);
    const servers = { connect, endpoints: this.endpoints, responseBytesMax: 1 << 20 };
    this.servers = this.connections.track(servers);
    this.list = new MemberList(this.servers, host.context, Buffer.from(host.file.folder));
    this.useFile();
  }

  /** The learners come last. They may have been promoted since the file was written. */
  private useFile(): void {
    const { file } = this.host;
    const all = [...endpointsOf(file), ...file.learners.map(clientUrlOf)];
    this.endpoints.splice(0, Infinity, ...new Set(all));
  }

  /** Repeats `work` for as long as it fails temporarily, and says why if that takes long. */
  persist<T>(work: () => Promise<T>): Promise<T> {
    const { host, signal } = this;
    let sayAtMs = quietMs;
    const onRetry = (error: Error, { elapsedMs }: { elapsedMs: number }): void => {
      if (elapsedMs < sayAtMs) return;
      sayAtMs = elapsedMs + 5 * quietMs;
      const voters = host.file.voters.join(", ");
      const advice = host.request.command === "serve" ? "; see `strongroom status`" : "";
      host.say(`waiting for a majority of ${voters}: ${error.message}${advice}`);
    };
    return retry(keepAliveTime, { backoff: retryMs, onRetry, signal }, work);
  }

  /** Waits until a majority has listed this member. Call only while no node is running. */
  async awaitMajority(): Promise<void> {
    const { host } = this;
    const text =
      `waiting for a majority of the machines ${host.file.voters.join(", ")}; start them, or, if ` +
      `all others are permanently gone, run ${recoverCommand(host)}${omitSurvivors(host)}`;
    const listing = this.persist(() => this.listed());
    await withWaitingPorts(host, { text }, abortable(listing, this.signal));
  }

  private find(members: readonly ListedMember[]): ListedMember | undefined {
    const { memberId, address, replaces } = this.host.file;
    if (memberId !== "") return members.find(({ id }) => id === memberId);
    return members.find((one) => addressOf(one) === address && one.id !== replaces?.memberId);
  }

  /** @throws LOG_UNREACHABLE until this member is in the list. */
  private async listed() {
    const members = await this.list.read();
    const own = this.find(members);
    this.signal.throwIfAborted();
    if (!own?.clientUrl)
      throw new StrongroomError("LOG_UNREACHABLE", "this machine's member is still starting");
    return { members, own };
  }

  /** Copies the member list to the file. @throws LOG_UNREACHABLE until this member is in it. */
  async refresh(): Promise<void> {
    const { members, own } = await this.listed();
    // The forced etcd of a recovery knows no other machine, and perhaps only a former address.
    if (this.host.file.state === "salvage") return;
    const voters = members.filter(({ isLearner }) => !isLearner).map(addressOf);
    const learners = members.filter(({ isLearner }) => isLearner).map(addressOf);
    this.host.update({ memberId: own.id, voters: voters.sort(), learners: learners.sort() });
    this.useFile();
  }

  /** True if the other members confirm it. */
  async isRemoved(): Promise<boolean> {
    try {
      return this.find(await this.list.read()) === undefined;
    } catch (error) {
      if (!isStrongroomError(error, "LOG_UNREACHABLE")) throw error;
      return false;
    }
  }

  /** Takes one step of the join. @throws JOIN_CLUSTER_FULL, LOG_UNREACHABLE. */
  async advance(hasStore: boolean): Promise<JoinStep["kind"]> {
    const { host } = this;
    const { address, replaces, memberId, wasAdded = false } = host.file;
    const joiner = { peerUrl: peerUrlOf(address), replaces: replaces?.memberId, hasStore };
    const step = await this.list.advance({ ...joiner, wasAdded: wasAdded || memberId !== "" });
    if (step.kind === "add") host.update({ wasAdded: true });
    if (step.kind === "full") throw clusterFull(step.deadLearner && addressOf(step.deadLearner));
    if (step.kind === "promote") host.say(`machine ${addressOf(step.member)} can now vote`);
    if (step.kind === "remove") host.say(`machine ${addressOf(step.member)} has been removed`);
    const text = progress[step.kind];
    if (text !== undefined) host.say(text);
    return step.kind;
  }

  /** Deregisters the node of a removed machine. @throws LOG_UNREACHABLE, LOG_ETCD_FULL. */
  async forget(nodeId: string): Promise<void> {
    const key = new ClusterKeys(this.host.settings["etcd-root"]).group(0).node(nodeId);
    const channel = new EtcdChannel(this.servers);
    const deletion = { success: [{ kind: "delete", key } as const] };
    await transactWithRetries(channel, keepAliveTime, deletion).finally(() => channel.close());
  }

  async forgetReplaced(): Promise<void> {
    const { replaces } = this.host.file;
    if (!replaces?.nodeId) return;
    await this.forget(replaces.nodeId);
    this.host.update({ replaces: { ...replaces, nodeId: "" } });
  }

  /** Prepares the next start of etcd. @throws MACHINE_MEMBER_LOST, MACHINE_REMOVED, JOIN_*. */
  async prepare(): Promise<EtcdFlags> {
    const { host } = this;
    const { state, memberId, folder, address } = host.file;
    if (memberId === "" && state !== "join") {
      // No node has used this etcd, and a first start that was interrupted leaves unusable files.
      host.remove(folder);
      return { "initial-cluster-state": "new" };
    }
    if (host.hasEtcdFiles()) return {};
    const lost = new StrongroomError("MACHINE_MEMBER_LOST", `${address} has lost etcd's files`);
    while (memberId === "") {
      const members = await this.persist(() => this.list.read());
      const own = this.find(members);
      if (own?.clientUrl) break;
      host.remove(folder);
      if (own !== undefined) return { "initial-cluster": initialCluster(members.map(addressOf)) };
      const step = await this.persist(() => this.advance(false));
      if (step === "removed") {
        host.update({ state: "removed" });
        throw new StrongroomError("MACHINE_REMOVED", host.etcdDir);
      }
      if (step === "await-room") await keepAliveTime.scheduler.delay(retryMs, this.signal);
    }
    throw lost;
  }

  close(): void {
    this.list.close();
  }
}
