/**
 * Keeps etcd below its quota. A full etcd refuses every write, also renewals and takeovers, so the
 * leader slows down long before. Deleted entries only free space inside the file; defragmentation
 * makes the file smaller, and it alone counts for the quota.
 * @module
 */
import type { LogIndex } from "../../../../base/brand.ts";
import type { Clock } from "../../../../base/ports.ts";
import type { Member } from "../../cluster-log.ts";
import { decodeAnswer, EtcdChannel, type EtcdServers } from "../client/channel.ts";
import { MessageWriter } from "../client/protobuf.ts";
import { encodeDisarm, method, writtenAt } from "../client/requests.ts";
import { decodeStatus, type StatusResult } from "../client/responses.ts";
import type { GroupKeys } from "../format/keys.ts";
import type { Heartbeat } from "../group/heartbeat.ts";
import type { LogTail } from "../group/tail.ts";
import type { GroupView } from "../group/view.ts";
import type { EtcdLeader } from "./lead.ts";

export interface SpaceDeps {
  readonly servers: EtcdServers;
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly view: GroupView;
  readonly tail: LogTail;
  readonly heartbeat: Heartbeat;
  readonly leadership: EtcdLeader;
  readonly clock: Clock;
  readonly self: { readonly nodeId: string };
  /** Asks another node for the index up to which its store is durable. */
  readonly durable: (member: Member) => Promise<LogIndex>;
  readonly storesMin: number;
  readonly quotaBytes: number;
}

const timeoutMs = 2000;
/** Defragmentation copies the whole file, and the member does not answer meanwhile. */
const defragmentTimeoutMs = 120_000;
const defragmentEveryMs = 60_000;

/** Shares of the quota. */
const pressedShare = 0.25;
const stoppedShare = 0.5;
const fileShareMax = 0.6;

const inFlight = { normal: 4, pressed: 1, stopped: 0 } as const;

export class Space {
  /** Used part of the quota, from 0 to 1. */
  share = 0;
  usedBytes = 0;
  private readonly deps: SpaceDeps;
  private defragmentedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: SpaceDeps) {
    this.deps = deps;
  }

  /** True if nodes that lag are left behind, because etcd needs the space. */
  get pressed(): boolean {
    return this.share >= pressedShare;
  }

  /** Number of appends that may be in flight. */
  get inFlightMax(): number {
    if (this.share >= stoppedShare) return inFlight.stopped;
    return this.pressed ? inFlight.pressed : inFlight.normal;
  }

  /** Reads how full etcd is, and defragments it if that helps. */
  async check(): Promise<void> {
    const { channel, clock, quotaBytes } = this.deps;
    const status = await statusOf(channel);
    const quota = status.quotaBytes || quotaBytes;
    this.usedBytes = status.usedBytes;
    this.share = status.usedBytes / quota;
    const nowMs = clock.monotonicMs();
    if (!hasSlack(status, quota) || nowMs < this.defragmentedMs + defragmentEveryMs) return;
    this.defragmentedMs = nowMs;
    await this.defragment((member) => hasSlack(member, quota));
  }

  /** Defragments the members one after the other. */
  private async defragment(needed: (status: StatusResult) => boolean): Promise<void> {
    const { servers } = this.deps;
    for (const endpoint of servers.endpoints) {
      const channel = new EtcdChannel({ ...servers, endpoints: [endpoint] });
      try {
        const status = await statusOf(channel);
        if (needed(status))
          await channel.call(method.defragment, new MessageWriter(), defragmentTimeoutMs);
      } finally {
        channel.close();
      }
    }
  }

  /**
   * Frees space in a full etcd. Renewals fail there, so the nodes ask each other what their stores
   * hold. One of those that answer deletes entries, whoever led last.
   * @returns true if etcd accepts writes again.
   */
  async rescue(): Promise<boolean> {
    const { channel, keys, view, tail, leadership, heartbeat, self, storesMin } = this.deps;
    // The index of a waiting node may stand for other entries.
    if (heartbeat.waits) return false;
    const others = new Map<string, Member>();
    for (const member of view.members)
      if (member.nodeId !== self.nodeId) others.set(member.nodeId, member);
    const durable = [{ nodeId: self.nodeId, index: heartbeat.synced as number }];
    const answers = [...others.values()].map((member) =>
      this.deps.durable(member).then(
        (index) => durable.push({ nodeId: member.nodeId, index }),
        () => 0,
      ),
    );
    await Promise.all(answers);
    if (durable.length < storesMin || durable.some(({ nodeId }) => nodeId < self.nodeId))
      return false;
    const indexes = durable.map(({ index }) => index).sort((one, other) => other - one);
    const held = indexes[storesMin - 1];
    // Followers can be ahead of the entries that were acknowledged to the leader.
    const before = leadership.leads ? Math.min(held, tail.last) : held;
    const { revision } = view.leader;
    const { succeeded, revision: now } = await channel.transact(
      {
        compare: [writtenAt(keys.leader, revision)],
        success: keys.entryDeletion(before),
      },
      timeoutMs,
    );
    if (!succeeded) return false;
    await channel.compact(now, defragmentTimeoutMs);
    await this.defragment(() => true);
    await channel.call(method.alarm, encodeDisarm(), timeoutMs);
    return true;
  }
}

async function statusOf(channel: EtcdChannel): Promise<StatusResult> {
  const answer = await channel.call(method.status, new MessageWriter(), timeoutMs);
  return decodeAnswer(answer, decodeStatus);
}

/** True if defragmentation makes a file much smaller that is close to the quota. */
function hasSlack({ fileBytes, usedBytes }: StatusResult, quota: number): boolean {
  return fileBytes > fileShareMax * quota && usedBytes < fileBytes / 2;
}
