/**
 * Reads and changes etcd's member list. Hazard: these calls take no conditions, so a request to
 * remove a learner would also remove it after its promotion. Every change is therefore decided
 * again under a lock in etcd.
 * https://etcd.io/docs/v3.6/op-guide/runtime-configuration/
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock, Random, Timings } from "../../../../base/ports.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { decodeAnswer, EtcdChannel, type EtcdServers } from "../client/channel.ts";
import { atMember, statusOf, walSyncsOf } from "../client/maintenance.ts";
import { MessageWriter } from "../client/protobuf.ts";
import { method, writtenAt } from "../client/requests.ts";
import { decodeMembers } from "../client/responses.ts";
import {
  type ExaminedMember,
  isSpare,
  type Joiner,
  type JoinStep,
  type ListedMember,
  type MemberChange,
  nextJoinStep,
} from "./plan.ts";

const timeoutMs = 3000;
const lockKey = Buffer.from("strongroom-member-lock");
/** A holder sends its change within `sendMsMax`, and etcd gives up on a request after 7 s. */
const sendMsMax = 6000;
const lockMs = 15_000;
/** The leader may be on a slow machine. */
const moveMsMax = 8000;
/** A learner that lacks no more Raft entries than this has caught up. */
const lagMax = 1000;

const isChange = (step: JoinStep): step is MemberChange => "member" in step || "peerUrl" in step;

/** All methods throw LOG_UNREACHABLE if etcd does not respond, or refuses a change at present. */
export class MemberList {
  private readonly channel: EtcdChannel;
  private readonly clock: Clock;
  private readonly holder: Buffer;
  /** The last revision of the lock, and when it was first seen. */
  private seen = { revision: 0, atMs: 0 };

  /** @param holder - Lets a restarted process take over its own lock without waiting. */
  constructor(
    servers: EtcdServers,
    { clock, random }: { clock: Clock; random: Random },
    holder = random.public(16),
  ) {
    this.channel = new EtcdChannel(servers);
    this.clock = clock;
    this.holder = holder;
  }

  /** Tries each endpoint once. It needs a quorum, so the result is never outdated. */
  async read(): Promise<(ListedMember & { readonly peerUrlCount: number })[]> {
    const linearizable = new MessageWriter().integer(1, 1);
    for (let left = this.channel.servers.endpoints.length; ; left--) {
      try {
        const answer = await this.channel.call(method.members, linearizable, timeoutMs);
        return decodeAnswer(answer, decodeMembers).map((one) => ({
          ...one,
          id: one.id.toString(16),
        }));
      } catch (error) {
        if (left <= 1) return unreachable(error);
      }
    }
  }

  /** Also contacts each member. With mutual TLS, a false address in the list gets nothing. */
  async examine(): Promise<ExaminedMember[]> {
    const members = await this.read();
    const applied = await Promise.all(members.map((one) => this.appliedBy(one)));
    const indexMin = Math.max(1, Math.max(...applied) - lagMax);
    return members.map((one, n) => ({
      ...one,
      isUp: applied[n] > 0,
      hasCaughtUp: applied[n] >= indexMin,
    }));
  }

  /** Returns 0 if the member does not respond. */
  private async appliedBy({ id, clientUrl }: ListedMember): Promise<number> {
    const { servers } = this.channel;
    if (URL.parse(clientUrl)?.protocol !== new URL(servers.endpoints[0]).protocol) return 0;
    const status = await atMember(servers, clientUrl, statusOf);
    if (status instanceof GrpcError || status.member.toString(16) !== id) return 0;
    return status.appliedIndex;
  }

  /** See `walSyncsOf`. */
  walSyncs(clientUrl: string): Promise<Timings | null> {
    return walSyncsOf(this.channel.servers, clientUrl);
  }

  /** Takes the next step of a join, if that is a change. @returns the step. */
  advance(joiner: Joiner): Promise<JoinStep> {
    return this.change((members) => nextJoinStep(members, joiner));
  }

  /** @throws MACHINE_IS_VOTER. */
  async removeSpare(id: string): Promise<void> {
    await this.change((members) => {
      const member = members.find((one) => one.id === id);
      if (member === undefined) return { kind: "done" };
      if (!isSpare(members, member)) throw new StrongroomError("MACHINE_IS_VOTER");
      return { kind: "remove", member };
    });
  }

  /**
   * Keeps only each member's first peer URL. Any other comes from an attacker, and makes every join
   * fail. This needs no lock, because nothing else changes a URL.
   */
  async removeExtraUrls(): Promise<void> {
    for (const { id, peerUrl, peerUrlCount } of await this.read()) {
      if (peerUrlCount <= 1) continue;
      const message = new MessageWriter().wide(1, BigInt(`0x${id}`)).data(2, Buffer.from(peerUrl));
      await this.channel.call(method.updateMember, message, timeoutMs).catch(unreachable);
    }
  }

  /**
   * Makes a voter the leader. Only the present leader accepts this request, and it refuses writes
   * until its successor has caught up, which normally takes one round trip.
   * @param toUrl - The URL for the member's clients.
   * @param fromUrl - If given, any other leader stays.
   * @returns false if the leader has stayed.
   */
  async moveLeader(toUrl: string, fromUrl?: string): Promise<boolean> {
    const { servers } = this.channel;
    const members = await this.read();
    const { leader } = await statusOf(this.channel).catch(unreachable);
    const leaderUrl = members.find(({ id }) => id === leader.toString(16))?.clientUrl ?? "";
    if (!servers.endpoints.includes(leaderUrl))
      throw new StrongroomError("LOG_UNREACHABLE", "etcd has no known leader");
    if (leaderUrl === toUrl || leaderUrl !== (fromUrl ?? leaderUrl)) return false;
    const to = members.find(({ clientUrl, isLearner }) => clientUrl === toUrl && !isLearner);
    if (to === undefined)
      throw new StrongroomError("LOG_UNREACHABLE", `the member at ${toUrl} does not vote`);
    const message = new MessageWriter().wide(1, BigInt(`0x${to.id}`));
    const move = (channel: EtcdChannel) => channel.call(method.moveLeader, message, moveMsMax);
    const result = await atMember(servers, leaderUrl, move);
    if (result instanceof GrpcError) unreachable(result);
    return true;
  }

  private async change(decide: (members: ExaminedMember[]) => JoinStep): Promise<JoinStep> {
    const expected = decide(await this.examine());
    if (!isChange(expected)) return expected;
    const endMs = this.clock.monotonicMs() + sendMsMax;
    await this.lock().catch(unreachable);
    const members = await this.examine();
    const step = decide(members);
    if (this.clock.monotonicMs() > endMs)
      throw new StrongroomError("LOG_UNREACHABLE", "etcd responds too slowly");
    const other = step.kind === "remove" ? this.endpointBeside(step.member, members) : undefined;
    const commit = (channel: EtcdChannel) => this.commit(channel, step).catch(unreachable);
    await (other === undefined
      ? commit(this.channel)
      : atMember(this.channel.servers, other, commit));
    return step;
  }

  /** A member stops as soon as it is removed, so it could neither reply nor release the lock. */
  private endpointBeside(removed: ListedMember, members: readonly ExaminedMember[]) {
    const others = members.filter(
      (one) => one.id !== removed.id && one.hasCaughtUp && !one.isLearner,
    );
    return this.channel.servers.endpoints.find((url) =>
      others.some((one) => one.clientUrl === url),
    );
  }

  /** After a failure, the lock stays until it expires, because the change may still take effect. */
  private async commit(channel: EtcdChannel, step: JoinStep): Promise<void> {
    if (isChange(step)) await this.send(channel, step);
    const compare = [{ key: lockKey, value: this.holder }];
    await channel.transact({ compare, success: [{ kind: "delete", key: lockKey }] }, timeoutMs);
  }

  private async lock(): Promise<void> {
    const { channel, holder } = this;
    const read = await channel.transact({ success: [{ kind: "get", key: lockKey }] }, timeoutMs);
    const held = read.ranges[0].found.at(0);
    const revision = held?.modRevision ?? 0;
    const nowMs = this.clock.monotonicMs();
    if (revision !== this.seen.revision) this.seen = { revision, atMs: nowMs };
    const isFree = !held || held.value.equals(holder) || nowMs - this.seen.atMs >= lockMs;
    const put = { kind: "put", key: lockKey, value: holder } as const;
    const take = { compare: [writtenAt(lockKey, revision)], success: [put] };
    if (!isFree || !(await channel.transact(take, timeoutMs)).succeeded)
      throw new StrongroomError("LOG_UNREACHABLE", "another change of members is in progress");
  }

  private send(channel: EtcdChannel, change: MemberChange): Promise<Buffer> {
    const message = new MessageWriter();
    if (change.kind === "add") message.data(1, Buffer.from(change.peerUrl)).integer(2, 1);
    else message.wide(1, BigInt(`0x${change.member.id}`));
    return channel.call(method[`${change.kind}Member`], message, timeoutMs);
  }

  close(): void {
    this.channel.close();
  }
}

export function unreachable(cause: unknown): never {
  if (!(cause instanceof GrpcError)) throw cause;
  throw new StrongroomError("LOG_UNREACHABLE", cause.message, { cause });
}
