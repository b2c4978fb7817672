/**
 * Describes the health of the whole database in one response. Each group describes itself, and any
 * part that does not respond in time is reported as an alarm.
 * @module
 */

import { create, type MessageInitShape } from "@bufbuild/protobuf";
import type { AuditMetrics } from "../../../audit/log.ts";
import { type AlarmEvent, isAlarmEvent } from "../../../base/alarm.ts";
import { formatSlots } from "../../../base/slots.ts";
import { withTimeout } from "../../../base/timeout.ts";
import { systemScheduler } from "../../../platform/process/scheduler.ts";
import {
  AdminService,
  BackupStatusSchema,
  ClusterMemberSchema,
  EtcdReportSchema,
  type GetHealthResponse,
  GetHealthResponseSchema,
  type GroupHealthSchema,
  ScrubStatusSchema,
} from "../../../proto/strongroom/admin/v1/admin_pb.ts";
import type { ClusterMembership } from "../../../replica/api/peer-api.ts";
import type { CommandMetrics, NodeMetrics } from "../../../replica/metrics.ts";
import { definePeerCall } from "../../../replica/peers/peer-call.ts";
import { liveOthers } from "../../../storage/log/cluster-log.ts";
import type { AdminBackend } from "../backend.ts";
import type { EtcdReport } from "../client.ts";
import { clusterMembers, etcdsOf, groupNumbers, stoppedMembers } from "../cluster.ts";
import { toMessage, toPlain } from "../convert.ts";
import type { OtherGroups } from "../groups.ts";
import { History, sampleAgeMsMax, sampleEveryMs, withLoadOf } from "../history.ts";
import { backupAlarms, mergeAlarms, nodeAlarms, standbyAlarms, withUnnamed } from "./alarms.ts";
import { distinctEtcds, etcdProblems, hasQuorum, repeatsOutage } from "./etcds.ts";
import { ifGroupIsLost, problemsOfGroup } from "./members.ts";
import { type Alarm, alarmOf } from "./problem.ts";
import { recentEvents } from "./raised.ts";
import type { RiskSource } from "./risks.ts";

/** Nodes and etcd members have 2 seconds to respond. */
const waitsMs = { stopped: 2000, alarms: 2000, load: 2000, etcd: 2500, group: 3500 } as const;
const etcdAgeMsMax = 10_000;
/** Expressed as a fraction of the node's time. */
const countingShareMax = 0.002;

type GroupInit = MessageInitShape<typeof GroupHealthSchema>;
interface Report {
  readonly alarms: readonly Alarm[];
  /** The names of recent alarms, which need not be active. */
  readonly events: readonly string[];
}
interface Part extends Report {
  readonly groups: readonly GroupInit[];
  readonly etcds: readonly EtcdReport[];
}

const alarmsCall = definePeerCall("admin.alarms", { idempotent: true }, async (own: () => Report) =>
  own(),
);

/** A node ignores the name of an alarm that only a later version raises. */
const acknowledgeCall = definePeerCall(
  "admin.acknowledge",
  { idempotent: true, timeoutMs: 5000 },
  async (backend: AdminBackend, event: string) => {
    if (isAlarmEvent(event)) backend.acknowledgeAlarm(event);
  },
);

/** The request is a period instead of a time, because the nodes' clocks may differ. */
const loadCall = definePeerCall(
  "admin.load",
  { idempotent: true },
  async (history: History, periodMs: number) => {
    const nowMs = Date.now();
    return { nowMs, samples: history.after(nowMs - periodMs) };
  },
);

/** Null if the work fails or takes too long. */
const within = <T>(ms: number, work: Promise<T>): Promise<T | null> =>
  withTimeout(systemScheduler, ms, work, () => null).catch(() => null);

/** With several groups, each alarm names its group, except for a risk that all of them share. */
function alarmsOfGroups(parts: readonly Part[]): Alarm[] {
  const isShared = ({ risk, what }: Alarm): boolean =>
    (parts.length === 1 || risk !== "") &&
    parts.every(({ alarms }) => alarms.some((one) => one.what === what));
  const own = parts.flatMap(({ alarms, groups: [{ group }] }) =>
    alarms
      .filter((one) => !isShared(one))
      .map((one) => ({ ...one, what: `group ${group}: ${one.what}` })),
  );
  return [...own, ...parts[0].alarms.filter(isShared)];
}

/** Clients are served without the directory, so its outage is not critical. */
function etcdAlarms(etcds: readonly EtcdReport[]): Alarm[] {
  return etcds.flatMap((etcd) => {
    const isCritical = etcd.groups.length > 0 && (!hasQuorum(etcd) || etcd.alarms.length > 0);
    return etcdProblems(etcd, etcds).map((problem) => alarmOf({ ...problem, isCritical }));
  });
}

export class Overview {
  readonly history = new History();
  readonly #backend: AdminBackend;
  readonly #commands: () => CommandMetrics | null;
  readonly #audit: AuditMetrics | null;
  readonly #risks: RiskSource;
  readonly #timer: NodeJS.Timeout;
  #keys = { count: 0, untilMs: 0 };
  #etcds: readonly EtcdReport[] = [];
  #etcdAskedMs = Number.NEGATIVE_INFINITY;

  /** Takes samples until `close`. */
  constructor(
    backend: AdminBackend,
    commands: () => CommandMetrics | null,
    audit: AuditMetrics | null = null,
    risks: RiskSource = () => [],
  ) {
    this.#backend = backend;
    this.#commands = commands;
    this.#audit = audit;
    this.#risks = risks;
    backend.cluster?.peers.serve(() => this.#ownReport(), [alarmsCall]);
    backend.cluster?.peers.serve(backend, [acknowledgeCall]);
    backend.cluster?.peers.serve(this.history, [loadCall]);
    this.#timer = setInterval(() => this.#sample(), sampleEveryMs).unref();
    this.#sample();
  }

  close(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    try {
      this.history.add(Date.now(), this.#backend.metrics(), this.#commands());
    } catch {
      // The node is replacing its store, so the charts will show a gap.
    }
  }

  /** The load of this node's group. A node that does not respond raises an alarm in `health`. */
  async load(afterMs: number): Promise<History["samples"]> {
    const { cluster } = this.#backend;
    let samples = this.history.after(afterMs);
    if (cluster === null || samples.length === 0) return samples;
    const periodMs = Date.now() - samples[0].timeMs + sampleAgeMsMax;
    const adding = liveOthers(cluster).map(async (member) => {
      const other = await within(waitsMs.load, cluster.peers.atNode(member, loadCall, periodMs));
      if (other !== null) samples = withLoadOf(samples, other.samples, other.nowMs - Date.now());
    });
    await Promise.all(adding);
    return samples;
  }

  /** @param others - If null, the other groups and the alarms about etcds are omitted. */
  async health(others: OtherGroups | null): Promise<GetHealthResponse> {
    const { cluster } = this.#backend;
    const own = cluster?.groups?.own ?? 0;
    const node = this.#backend.metrics();
    const numbers = others === null ? [] : groupNumbers(this.#backend);
    const parts = await Promise.all(
      (numbers.length > 1 ? numbers : [own]).map((group) =>
        group === own || others === null ? this.#ownPart(own) : this.#otherPart(others, group),
      ),
    );
    const etcds = distinctEtcds(parts.flatMap((part) => part.etcds));
    const alarms = [
      ...(others === null ? [] : etcdAlarms(etcds)),
      ...alarmsOfGroups(parts).filter(({ code }) => !repeatsOutage(code, etcds)),
    ];
    const events = new Set(parts.flatMap((part) => part.events));
    for (const { event } of alarms) events.delete(event);
    return create(GetHealthResponseSchema, {
      alarms: alarms.toSorted((one, other) => +other.isCritical - +one.isCritical),
      inactiveEvents: [...events].sort(),
      groups: parts.flatMap((part) => part.groups),
      etcds: etcds.map((etcd) => toMessage(EtcdReportSchema, etcd)),
      nodeId: node.status.nodeId,
      uptimeMs: BigInt(Math.round(node.uptimeMs)),
      connections: this.#commands()?.connections ?? 0,
      diskFreeBytes: BigInt(Math.round(node.disk.freeBytes)),
      ...(node.status.scrub && { scrub: toMessage(ScrubStatusSchema, node.status.scrub) }),
    });
  }

  /** Ends an alarm on the running nodes of this group. @throws an error that names the node. */
  async acknowledge(event: AlarmEvent): Promise<void> {
    const { cluster } = this.#backend;
    if (cluster === null) this.#backend.acknowledgeAlarm(event);
    else await cluster.peers.atEveryNode(acknowledgeCall, event);
  }

  /** Counting is slow while many keys are unflushed, so it is then repeated less often. */
  #countKeys(node: NodeMetrics): number {
    const beganMs = performance.now();
    if (beganMs < this.#keys.untilMs) return this.#keys.count;
    const count = node.databases.reduce((sum, { keys }) => sum + keys, 0);
    this.#keys = { count, untilMs: beganMs + (performance.now() - beganMs) / countingShareMax };
    return count;
  }

  /** Queries etcd occasionally. A call waits for the response only if the previous one is stale. */
  async #examineEtcds(cluster: ClusterMembership): Promise<readonly EtcdReport[]> {
    // An operator may decide from this report to restart a machine, so it must be current.
    if (cluster.machines) return etcdsOf(cluster, await cluster.examine(true));
    const ageMs = performance.now() - this.#etcdAskedMs;
    if (ageMs < etcdAgeMsMax) return this.#etcds;
    this.#etcdAskedMs = performance.now();
    const asking = cluster.examine(true).then((examination) => {
      this.#etcds = etcdsOf(cluster, examination);
    });
    if (ageMs > 1.5 * etcdAgeMsMax) this.#etcds = [];
    await within(this.#etcds.length === 0 ? waitsMs.etcd : 0, asking);
    return this.#etcds;
  }

  #ownReport(): Report {
    const { keys, cluster } = this.#backend;
    const node = this.#backend.metrics();
    const alarms = nodeAlarms({
      node,
      keyring: keys.keyring(),
      capability: keys.capability(),
      audit: this.#audit,
      groups: cluster?.groups ?? null,
      risks: this.#risks(),
    });
    return { alarms, events: recentEvents(node) };
  }

  /** The alarms of this group's nodes. A node that does not respond raises a separate alarm. */
  async #reportOfNodes(): Promise<Report> {
    const { cluster } = this.#backend;
    const own = this.#ownReport();
    if (cluster === null) return own;
    const byNode = new Map([[cluster.self.nodeId, own.alarms]]);
    const others = cluster.members.filter(({ alive, nodeId }) => alive && !byNode.has(nodeId));
    const replies = await Promise.all(
      others.map((member) => within(waitsMs.alarms, cluster.peers.atNode(member, alarmsCall))),
    );
    for (const [n, reply] of replies.entries())
      if (reply !== null) byNode.set(others[n].nodeId, reply.alarms);
    const events = [own, ...replies].flatMap((reply) => reply?.events ?? []);
    return { alarms: mergeAlarms(byNode), events };
  }

  async #ownPart(group: number): Promise<Part> {
    const backend = this.#backend;
    const { cluster } = backend;
    const [etcds, ofNodes, usersProblem, ...found] = await Promise.all([
      cluster === null ? [] : this.#examineEtcds(cluster),
      this.#reportOfNodes(),
      cluster?.usersProblem(),
      cluster && clusterMembers(backend, "own group"),
      cluster && within(waitsMs.stopped, stoppedMembers(cluster)),
    ]);
    const members = found
      .flatMap((some) => some ?? [])
      .map((one) => create(ClusterMemberSchema, one));
    const node = backend.metrics();
    const { status } = node;
    const leader = members.find(({ leads }) => leads);
    const written =
      leader?.backup ?? (status.backup && toMessage(BackupStatusSchema, status.backup));
    // Only the nodes on the machine that ran a drill know about it.
    const drills = [written, ...members.map((one) => one.backup)].map((one) =>
      Number(one?.drillMs ?? 0),
    );
    const backup = written && { ...written, drillMs: BigInt(Math.max(...drills)) };
    const isDown = leader === undefined || leader.problem !== "" || leader.state !== "serving";
    const { copies = 1, machines } = etcds.at(0) ?? {};
    const problems = cluster === null ? [] : problemsOfGroup(toPlain(members), copies, machines);
    const ofGroup = [
      ...problems.map((problem) => alarmOf({ ...problem, isCritical: isDown })),
      ...(backup === undefined ? [] : backupAlarms(toPlain(backup))),
      ...standbyAlarms(toPlain(members)),
      ...(usersProblem ? [alarmOf({ event: "users-differ", what: "", error: usersProblem })] : []),
    ];
    const alarms = withUnnamed(ofGroup, ofNodes.alarms);
    const described = {
      group,
      members,
      answers: true,
      ...(backup && { backup }),
      keys: BigInt(this.#countKeys(node)),
      storeBytes: BigInt(status.store.bytes),
    };
    return { groups: [described], alarms, events: ofNodes.events, etcds };
  }

  async #otherPart(others: OtherGroups, group: number): Promise<Part> {
    const method = AdminService.method.getHealth;
    const call = others.call(group, method, create(method.input, { ownGroupOnly: true }));
    const answer = (await within(waitsMs.group, call)) as GetHealthResponse | null;
    if (answer !== null && answer.groups.length === 1) {
      for (const member of answer.groups[0].members) member.self = false;
      return {
        groups: answer.groups,
        alarms: toPlain(answer.alarms),
        events: answer.inactiveEvents,
        etcds: toPlain(answer.etcds),
      };
    }
    const known = this.#backend.cluster?.groups?.all.find((one) => one.group === group);
    const members = (known?.members ?? []).map(({ nodeId, clientAddress, alive }) => {
      const slots = known === undefined ? "none" : formatSlots(known.slots);
      return { nodeId, clientAddress, alive, group, slots, state: "unreachable" };
    });
    const todo =
      "start its nodes, and check the network and their --etcd-root; `strongroom cluster doctor` " +
      "gives details. " +
      ifGroupIsLost(group);
    return {
      groups: [{ group, members }],
      etcds: [],
      events: [],
      alarms: [alarmOf({ isCritical: true, what: "its leader is not responding", todo })],
    };
  }
}
