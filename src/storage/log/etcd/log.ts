/**
 * A group's log in etcd, as one node sees it. This module connects the parts: a heartbeat keeps the
 * node's life in etcd, an observer watches the others, and the leader cleans up.
 * @module
 */
import type { LogIndex } from "../../../base/brand.ts";
import { StrongroomError } from "../../../base/errors.ts";
import type { Clock, Random, Scheduler } from "../../../base/ports.ts";
import { Signal } from "../../../base/signal.ts";
import { GrpcError } from "../../../platform/net/grpc.ts";
import type { ClusterLog, LifeKeys, LocalMember, Member } from "../cluster-log.ts";
import type { AppendDone, LogEntry } from "../log.ts";
import { EtcdChannel, type EtcdServers, isFull } from "./client/channel.ts";
import { Follower } from "./follow.ts";
import type { GroupKeys } from "./format/keys.ts";
import type { EtcdLogLimits } from "./format/limits.ts";
import { Heartbeat } from "./group/heartbeat.ts";
import { Observer } from "./group/observer.ts";
import { LogTail } from "./group/tail.ts";
import { GroupView } from "./group/view.ts";
import { Appender } from "./leader/append.ts";
import { Barrier } from "./leader/barrier.ts";
import { discardFrom } from "./leader/discard.ts";
import { EtcdLeader } from "./leader/lead.ts";
import { Space } from "./leader/space.ts";
import { Truncator } from "./leader/truncate.ts";

export interface EtcdLogOptions {
  readonly servers: EtcdServers;
  readonly clock: Clock;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly limits: EtcdLogLimits;
  /** See `ClusterRoot.openLog`. */
  readonly lifeKeys: LifeKeys | null;
  /** Asks another node for the index up to which its store is durable. */
  readonly durable: (member: Member) => Promise<LogIndex>;
}

/** A node that stops waits this long for its appends and for etcd. */
const closeTimeoutMs = 3000;
const retryMs = 20;
/** The life is renewed this often while one renewal is valid. */
const renewalsPerPeriod = 4;
/** Pause between two cleanups of the leader. */
const cleanupMs = 1000;
/** It compacts in one of this many cleanups; more often under load or if space is short. */
const cleanupsPerCompaction = 30;

export class EtcdLog implements ClusterLog {
  private readonly options: EtcdLogOptions;
  private readonly keys: GroupKeys;
  private readonly local: LocalMember;
  private readonly channels: Record<"append" | "control" | "watch", EtcdChannel>;
  private readonly changed: Signal;
  private readonly tail = new LogTail();
  private readonly view: GroupView;
  private readonly heartbeat: Heartbeat;
  private readonly observer: Observer;
  private readonly leadership: EtcdLeader;
  private readonly appender: Appender;
  private readonly follower: Follower;
  private readonly barriers: Barrier;
  private readonly truncator: Truncator;
  private readonly space: Space;
  private readonly listeners: (() => void)[] = [];
  /** The leader and the members at the last call of the listeners. */
  private reported = "";
  private onDeposed: (() => void)[] = [];
  /** This node's store is durable up to this entry. */
  private durable = 0;
  private stopped = false;
  private closing: Promise<void> | null = null;

  constructor(options: EtcdLogOptions, keys: GroupKeys, local: LocalMember) {
    const { servers, clock, random, scheduler, limits, lifeKeys } = options;
    const { validMs, storesMin, quotaBytes } = limits;
    const first = random.bytes(1).readUInt8();
    const [append, control, watch] = [0, 1, 2].map(() => new EtcdChannel(servers, first)) as [
      EtcdChannel,
      EtcdChannel,
      EtcdChannel,
    ];
    const changed = new Signal(scheduler);
    const { tail } = this;
    const closed = (): boolean => this.stopped;
    const ports = { clock, random, scheduler, keys, tail, changed, validMs, closed, limits };
    const heartbeat = new Heartbeat({ ...ports, channel: control, self: local, lifeKeys });
    const view = new GroupView(clock, heartbeat, lifeKeys);
    const channels = { append, control, watch };
    const leaderChanged = (): void => {
      this.leadership.check();
      this.reportChanges();
    };
    const observer = new Observer({ ...ports, channels, view, leaderChanged });
    const group = { ...ports, channel: control, view, heartbeat, observer, self: local };
    const leadership = new EtcdLeader(group);
    const leading = { ...group, leadership, storesMin, quotaBytes };
    const space = new Space({ ...leading, servers, durable: options.durable });
    const inFlightMax = (): number => space.inFlightMax;
    this.options = options;
    this.keys = keys;
    this.local = local;
    this.channels = channels;
    this.changed = changed;
    this.view = view;
    this.heartbeat = heartbeat;
    this.observer = observer;
    this.leadership = leadership;
    this.space = space;
    this.appender = new Appender({ ...leading, channel: append, inFlightMax });
    this.follower = new Follower(leading);
    this.barriers = new Barrier(leading);
    const appendedBytes = (): number => this.appender.appendedBytes;
    this.truncator = new Truncator({ ...leading, appendedBytes });
    leadership.onDeposed = () => {
      this.appender.abandon();
      for (const resolve of this.onDeposed.splice(0)) resolve();
    };
  }

  /** Joins the group. Waits until etcd answers. */
  async open(): Promise<void> {
    void this.beat();
    void this.cleanUp();
    await this.observer.refresh();
  }

  /** Renews the life of this node until the log is closed. */
  private async beat(): Promise<void> {
    const { clock, scheduler, limits } = this.options;
    while (!this.stopped) {
      const beginMs = clock.monotonicMs();
      let pauseMs = limits.validMs / renewalsPerPeriod;
      this.publishSynced();
      try {
        if (!(await this.heartbeat.renew())) {
          this.leadership.depose();
          pauseMs = 0;
        }
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        pauseMs = isFull(error) && !(await this.freeSpace()) ? pauseMs : 0;
      }
      this.observer.check();
      this.reportChanges();
      const leftMs = pauseMs - (clock.monotonicMs() - beginMs);
      await scheduler.delay(Math.max(retryMs, leftMs));
    }
  }

  private async freeSpace(): Promise<boolean> {
    try {
      return await this.space.rescue();
    } catch (error) {
      if (!(error instanceof GrpcError)) throw error;
      return false;
    }
  }

  /** While this node leads: deletes what nobody needs, and watches the space in etcd. */
  private async cleanUp(): Promise<void> {
    for (let round = 1; !this.stopped; round++) {
      await this.options.scheduler.delay(cleanupMs);
      if (!this.leadership.leads) continue;
      try {
        await this.truncator.removeSilent();
        await this.truncator.run(this.space.pressed);
        await this.space.check();
        this.appender.pump();
        if (
          this.space.pressed ||
          this.truncator.hasMuchGarbage ||
          round % cleanupsPerCompaction === 0
        )
          await this.truncator.compact();
      } catch (error) {
        // A user without these rights cannot do it. Operators then care for etcd themselves.
        if (!(error instanceof GrpcError)) throw error;
      }
    }
  }

  /** Entries that an iteration still needs count as not durable. */
  private publishSynced(): void {
    this.heartbeat.synced = Math.min(this.durable, this.follower.needed - 1) as LogIndex;
  }

  private reportChanges(): void {
    const alive = this.members.map((one) => `${one.incarnation} ${one.alive} ${one.waits}`);
    const now = [this.view.leader.revision, ...alive.sort()].join();
    if (now === this.reported) return;
    this.reported = now;
    for (const run of this.listeners) run();
  }

  get first(): LogIndex {
    return this.tail.first as LogIndex;
  }

  get last(): LogIndex {
    return this.tail.last as LogIndex;
  }

  get usedShare(): number {
    return this.space.share;
  }

  /** Size of etcd's whole database, which also holds other groups. */
  get bytes(): number {
    return this.space.usedBytes;
  }

  async start(): Promise<void> {}

  append(entry: Uint8Array, done: AppendDone): void {
    this.appender.append(entry, done);
  }

  allocate(bytes: number): Buffer {
    return this.appender.buffers.allocate(bytes);
  }

  follow(from: LogIndex, to?: LogIndex): AsyncGenerator<LogEntry> {
    return this.follower.follow(from, to);
  }

  get leads(): boolean {
    return this.leadership.leads;
  }

  /** Grows with each change of the leader; 0 while this node does not lead. */
  get term(): number {
    return this.leads ? this.leadership.term : 0;
  }

  get mayRead(): boolean {
    const { leads, resigning } = this.leadership;
    return leads && !resigning && this.heartbeat.isValid && !this.options.limits.confirmReads;
  }

  barrier(): Promise<void> {
    return this.barriers.pass();
  }

  truncate(before: LogIndex): Promise<void> {
    return this.release(before, true);
  }

  purge(before: LogIndex): Promise<void> {
    return this.release(before, false);
  }

  private async release(before: LogIndex, keepsRecent: boolean): Promise<void> {
    this.durable = Math.max(this.durable, before - 1);
    this.publishSynced();
    if (this.leads) await this.truncator.run(this.space.pressed, keepsRecent);
  }

  get self(): Member {
    const { incarnation, synced, waits } = this.heartbeat;
    return { ...this.local, incarnation, synced, waits, alive: !this.stopped };
  }

  get members(): readonly Member[] {
    const { self } = this;
    const others = this.view.members.filter((one) => one.incarnation !== self.incarnation);
    return [self, ...others];
  }

  get leader(): Member | null {
    const { incarnation } = this.view.leader;
    return this.members.find((member) => member.incarnation === incarnation) ?? null;
  }

  deposed(): Promise<void> {
    if (!this.leads) return Promise.resolve();
    return new Promise((resolve) => this.onDeposed.push(resolve));
  }

  async settled(): Promise<LogIndex> {
    const last = await this.leadership.settled();
    if (this.stopped) throw new StrongroomError("LOG_CLOSED");
    return last as LogIndex;
  }

  resign(successor?: string): Promise<void> {
    return this.leadership.resign(this.appender.finished(), successor);
  }

  onChange(run: () => void): void {
    this.listeners.push(run);
  }

  get clockFloorMs(): number {
    return this.heartbeat.floorMs;
  }

  get clockCeilingMs(): number {
    return this.heartbeat.ceilingMs;
  }

  get isLost(): boolean {
    return this.view.lost;
  }

  refresh(): Promise<void> {
    return this.observer.refresh();
  }

  wait(waits: boolean): void {
    this.heartbeat.waits = waits;
  }

  discard(index: LogIndex): Promise<boolean> {
    const { channels, keys, view, tail, leadership } = this;
    return discardFrom({ channel: channels.control, keys, view, tail, leadership }, index);
  }

  close(): Promise<void> {
    this.closing ??= this.end();
    return this.closing;
  }

  private async end(): Promise<void> {
    this.appender.close();
    const left = this.resign().then(() => this.leave());
    await Promise.race([left, this.options.scheduler.delay(closeTimeoutMs)]);
    this.abandon();
  }

  /** Deletes the life of this process, so that nobody waits for it. */
  private async leave(): Promise<void> {
    const { heartbeat, keys } = this;
    const { incarnation, exists } = heartbeat;
    const success = keys.lifeDeletion(incarnation);
    try {
      await this.channels.control.transact({ compare: [exists], success }, closeTimeoutMs);
    } catch (error) {
      // The other nodes notice the silence.
      if (!(error instanceof GrpcError)) throw error;
    }
  }

  /** Stops at once and tells nobody, like a process that dies. */
  abandon(): void {
    if (this.stopped) return;
    this.stopped = true;
    this.heartbeat.stop();
    this.observer.stop();
    this.leadership.stop();
    for (const channel of Object.values(this.channels)) channel.close();
    this.changed.notify();
  }
}
