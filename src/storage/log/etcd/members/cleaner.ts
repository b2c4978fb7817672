/**
 * The requests that make etcd drop deleted values from its files. Its database file keeps them
 * until a compaction and a defragmentation. Its write-ahead log keeps every request until the file
 * has reached 64 MB and a later snapshot covers it, and no request ends a file early.
 * https://etcd.io/docs/v3.6/op-guide/maintenance/
 * @module
 */
import type { Scheduler } from "../../../../base/ports.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import { EtcdChannel, type EtcdServers } from "../client/channel.ts";
import { atMember, statusOf } from "../client/maintenance.ts";
import { MessageWriter } from "../client/protobuf.ts";
import { method } from "../client/requests.ts";
import type { StatusResult } from "../client/responses.ts";
import { unreachable } from "./member-list.ts";

const timeoutMs = 5000;
const maintenanceMsMax = 120_000;
/** The time in which the nodes' watches pass a revision, and all members finish a compaction. */
const settleMs = 1000;
const fillerKey = Buffer.from("strongroom-filler");
/** This many requests are sent at once, and share one sync. */
const burst = 8;
const burstPauseMs = 10;

/** All methods throw LOG_UNREACHABLE. */
export class EtcdCleaner {
  private readonly servers: EtcdServers;
  private readonly scheduler: Pick<Scheduler, "delay">;

  constructor(servers: EtcdServers, scheduler: Pick<Scheduler, "delay">) {
    this.servers = servers;
    this.scheduler = scheduler;
  }

  /** Frees every value that has been deleted or replaced so far. */
  compact(): Promise<void> {
    return this.withChannel(async (channel) => {
      // A compaction keeps the deletions of its own revision, so it needs a later one.
      const put = { kind: "put", key: fillerKey, value: Buffer.alloc(0) } as const;
      const { revision } = await channel.transact({ success: [put] }, timeoutMs);
      await this.scheduler.delay(settleMs);
      await channel.compact(revision, maintenanceMsMax);
      await this.scheduler.delay(settleMs);
    });
  }

  statusOf(clientUrl: string): Promise<StatusResult> {
    return this.at(clientUrl, statusOf);
  }

  /** The member does not respond while it copies its live data. */
  async defragment(clientUrl: string): Promise<void> {
    await this.at(clientUrl, (channel) =>
      channel.call(method.defragment, new MessageWriter(), maintenanceMsMax),
    );
  }

  /** Writes requests to every member's log. Their put never runs, so no database file grows. */
  fill(count: number, bytes: number): Promise<void> {
    const put = { kind: "put", key: fillerKey, value: Buffer.alloc(bytes) } as const;
    const filler = { success: [], failure: [put] };
    return this.withChannel(async (channel) => {
      for (let sent = 0; sent < count; sent += burst) {
        await Promise.all(Array.from({ length: burst }, () => channel.transact(filler, timeoutMs)));
        await this.scheduler.delay(burstPauseMs);
      }
    });
  }

  private async at<T>(clientUrl: string, work: (channel: EtcdChannel) => Promise<T>): Promise<T> {
    const result = await atMember(this.servers, clientUrl, work);
    return result instanceof GrpcError ? unreachable(result) : result;
  }

  private withChannel(work: (channel: EtcdChannel) => Promise<void>): Promise<void> {
    const channel = new EtcdChannel(this.servers);
    return work(channel)
      .catch(unreachable)
      .finally(() => channel.close());
  }
}
