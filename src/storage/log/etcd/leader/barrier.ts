/**
 * Confirms that this node leads, for reads outside the period of a renewal. The transaction also
 * reads the `leader` key: without a read, a member of etcd that is cut off from the others would
 * answer from old data.
 * @module
 */
import { StrongroomError } from "../../../../base/errors.ts";
import type { Clock, Scheduler } from "../../../../base/ports.ts";
import { GrpcError } from "../../../../platform/net/grpc.ts";
import type { EtcdChannel } from "../client/channel.ts";
import type { GroupKeys } from "../format/keys.ts";
import type { EtcdLeader } from "./lead.ts";

export interface BarrierDeps {
  readonly channel: EtcdChannel;
  readonly keys: GroupKeys;
  readonly leadership: EtcdLeader;
  readonly clock: Clock;
  readonly scheduler: Scheduler;
  readonly closed: () => boolean;
}

const timeoutMs = 1000;
const retryMs = 30;
/** A client gets an error if etcd does not answer for this long. */
const retryDeadlineMs = 5000;

export class Barrier {
  private readonly deps: BarrierDeps;
  private running: Promise<void> = Promise.resolve();
  /** Not sent yet, so it also serves reads that arrive now. */
  private next: Promise<void> | null = null;

  constructor(deps: BarrierDeps) {
    this.deps = deps;
  }

  /** @throws LOG_CLOSED, NODE_NOT_LEADER, LOG_UNREACHABLE. */
  pass(): Promise<void> {
    this.next ??= this.running
      .catch(() => {})
      .then(() => {
        this.running = this.next as Promise<void>;
        this.next = null;
        return this.confirm();
      });
    return this.next;
  }

  private async confirm(): Promise<void> {
    const { channel, keys, leadership, clock, scheduler, closed } = this.deps;
    const { term } = leadership;
    const endMs = clock.monotonicMs() + retryDeadlineMs;
    const get = { kind: "get", key: keys.leader, keysOnly: true } as const;
    while (clock.monotonicMs() < endMs) {
      if (closed()) throw new StrongroomError("LOG_CLOSED");
      if (!leadership.leads || leadership.resigning || leadership.term !== term) break;
      try {
        const compare = [leadership.mine];
        const transaction = { compare, success: [get], failure: [get] };
        const { succeeded } = await channel.transact(transaction, timeoutMs);
        if (succeeded && leadership.term === term && !leadership.resigning) return;
        if (!succeeded && leadership.term === term) leadership.depose();
      } catch (error) {
        if (!(error instanceof GrpcError)) throw error;
        await scheduler.delay(retryMs);
      }
    }
    const leads = leadership.leads && leadership.term === term;
    throw new StrongroomError(leads ? "LOG_UNREACHABLE" : "NODE_NOT_LEADER");
  }
}
