/**
 * Connects the client-facing servers to the other nodes of the cluster.
 * @module
 */

import { waitUntil } from "../../base/wait-until.ts";
import { chooseSuccessor, transferLeadership } from "../../cluster/leadership/transfer.ts";
import { keepAliveTime } from "../../platform/process/scheduler.ts";
import type { ClusterMembership } from "../../replica/api/peer-api.ts";
import { definePeerCall } from "../../replica/peers/peer-call.ts";
import type { Peers } from "../../replica/peers/peers.ts";
import { liveOthers, type Member } from "../../storage/log/cluster-log.ts";
import type { FirstSession, GroupMessaging, Relay, RelayEvents } from "../redis/cluster-api.ts";
import { groupCalls } from "../redis/commands/peer-calls.ts";
import type { ClusterServices, ServerContext } from "../redis/context.ts";
import type { RedisServer } from "../redis/server/server.ts";
import type { PeerLink } from "./link.ts";
import { GroupMessages } from "./messages/group-messages.ts";
import { MonitorFeeds, monitorService } from "./monitor.ts";
import type { PeerConnections } from "./network.ts";
import { OtherNodeCalls } from "./other-nodes.ts";
import { Progress } from "./progress.ts";
import { Publisher, publishService } from "./publish.ts";
import { relayService } from "./relay/incoming.ts";
import { OutgoingRelay, type RelayNetwork } from "./relay/outgoing.ts";
import { serviceNumbers } from "./services.ts";
import { SubscriptionReport, subscriptionsService } from "./subscriptions.ts";

const drainWait = { pollMs: 5, deadlineMs: 2000 } as const;

const appliedCall = definePeerCall(
  "applied",
  { idempotent: true },
  async ({ engine }: RedisServer) => engine.appliedIndex,
);

type Network = Pick<PeerConnections, "serve" | "linkTo" | "isBusy">;

export class ClusterConnections implements ClusterServices, RelayNetwork {
  readonly view: ClusterMembership;
  readonly otherNodes: OtherNodeCalls;
  noLeaderMs = Number.NEGATIVE_INFINITY;
  awaitedBytes = 0;
  readonly searching = new Set<OutgoingRelay>();
  private readonly network: Network;
  private readonly peers: Peers;
  private readonly relays = new Set<OutgoingRelay>();
  /** By incarnation. */
  private readonly publishers = new Map<string, Publisher>();
  private readonly progress: Progress;
  /** By incarnation. */
  private readonly reports = new Map<string, SubscriptionReport>();
  /** Null before `serve` and after `close`. */
  private server: RedisServer | null = null;
  private messages: GroupMessages | null = null;
  private monitorFeeds: MonitorFeeds | null = null;
  /** Concurrent requests share one transfer, and with it the limit on elections. */
  private transfer: Promise<void> | null = null;

  constructor(network: Network, view: ClusterMembership) {
    this.network = network;
    this.peers = view.peers;
    this.view = view;
    this.otherNodes = new OtherNodeCalls(view, view.peers);
    network.isBusy = (id) => view.members.some(({ nodeId, isBusy }) => nodeId === id && isBusy);
    view.onChange(() => this.update());
    view.groups?.onChange(() => this.update());
    this.progress = new Progress(
      () => this.others,
      (member) => view.peers.atNode(member, appliedCall),
    );
  }

  messagingFor(server: ServerContext): GroupMessaging {
    const connect = (member: Member) => this.connect(member);
    this.messages = new GroupMessages({ server, view: this.view, connect });
    this.network.serve(serviceNumbers.messages, this.messages.service);
    return this.messages;
  }

  /** Offers this server's services to the other nodes. */
  serve(server: RedisServer): void {
    this.network.serve(serviceNumbers.relay, relayService(server));
    this.network.serve(serviceNumbers.publish, publishService(server));
    this.network.serve(serviceNumbers.subscriptions, subscriptionsService(server.pubsub));
    this.network.serve(serviceNumbers.monitor, monitorService(server));
    this.monitorFeeds = new MonitorFeeds(server, (member) => this.connect(member));
    this.server = server;
    server.pubsub.onChange = (kind, name, change) => {
      for (const report of this.reports.values()) report.changed(kind, name, change);
    };
    this.update();
    this.peers.serve(server, [appliedCall, ...groupCalls]);
  }

  private update(): void {
    this.updateReports();
    for (const relay of [...this.relays]) relay.leaderChanged();
    const known = new Set(this.beyond.map(({ member }) => member.incarnation));
    for (const name of this.publishers.keys()) if (!known.has(name)) this.publishers.delete(name);
  }

  private updateReports(): void {
    const { server, reports, others } = this;
    for (const [name, report] of reports) {
      if (server !== null && others.some(({ incarnation }) => incarnation === name)) continue;
      report.stop();
      reports.delete(name);
    }
    for (const member of others)
      if (server !== null && !reports.has(member.incarnation))
        reports.set(member.incarnation, new SubscriptionReport(server, () => this.connect(member)));
  }

  reportSubscriptions(): Promise<unknown> {
    return Promise.all([...this.reports.values()].map((report) => report.confirmed()));
  }

  async monitorOthers(): Promise<void> {
    await this.monitorFeeds?.start();
  }

  private get others(): readonly Member[] {
    return liveOthers(this.view);
  }

  /** The live nodes of the other groups. */
  private get beyond(): { readonly group: number; readonly member: Member }[] {
    const { groups } = this.view;
    return (groups?.all ?? [])
      .filter(({ group }) => group !== groups?.own)
      .flatMap(({ group, members }) =>
        members.filter(({ alive }) => alive).map((member) => ({ group, member })),
      );
  }

  relay(session: FirstSession, events: RelayEvents): Relay {
    const relay = new OutgoingRelay(this, session, events);
    this.relays.add(relay);
    return relay;
  }

  connect(member: Member): Promise<PeerLink> {
    return this.network.linkTo(member);
  }

  ended(relay: OutgoingRelay): void {
    this.relays.delete(relay);
  }

  publishBeyond(channel: string, message: Buffer): void {
    if (this.view.groups === null) return;
    for (const { group, member } of this.beyond)
      this.publisher(member, () => this.network.linkTo({ ...member, group })).send(
        channel,
        message,
      );
  }

  private publisher({ incarnation }: Member, connect: () => Promise<PeerLink>): Publisher {
    return this.publishers.getOrInsertComputed(incarnation, () => new Publisher(connect));
  }

  appliedBy(member: Member): number {
    return this.progress.of(member);
  }

  applied(index: number, count: number, ms: number, gone: () => boolean): Promise<number> {
    return this.progress.wait(index, count, ms, gone);
  }

  async handOver(): Promise<void> {
    const { view } = this;
    await transferLeadership(keepAliveTime, view, await chooseSuccessor(keepAliveTime, view));
  }

  takeOver(): Promise<void> {
    this.transfer ??= transferLeadership(keepAliveTime, this.view, this.view.self).finally(() => {
      this.transfer = null;
    });
    return this.transfer;
  }

  /** Call after a handover, so that the subscribers of the other nodes stay connected. */
  async drain(): Promise<void> {
    await waitUntil(keepAliveTime, drainWait, () => this.messages?.isDrained !== false);
  }

  close(): void {
    this.messages?.close();
    this.progress.close();
    this.server = null;
    this.updateReports();
  }
}
