// A change: kind u8 (0 channel, 1 pattern, 2 shard channel) | change in subscribers i32 | name.
/**
 * Tells the leader how many subscribers this node has, because scripts use the leader's counts. A
 * stream starts with all counts, and the leader discards them when the stream ends.
 * @module
 */
import { channelBytesMax } from "../../state/commands/scripting/subscribers.ts";
import type { Member } from "../../storage/log/cluster-log.ts";
import type { SubscriptionKind } from "../redis/context.ts";
import type { PubSubChannels } from "../redis/server/pubsub.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";
import type { PeerStream } from "./stream.ts";

const kinds: readonly SubscriptionKind[] = ["channels", "patterns", "shardChannels"];
const headBytes = 5;
const retryMs = 500;

export class SubscriptionReport {
  private readonly pubsub: PubSubChannels;
  private readonly connect: (leader: Member) => Promise<PeerLink>;
  /** Null while this node is the leader, or there is no leader. */
  private leader: Member | null = null;
  private stream: PeerStream | null = null;
  private isConnecting = false;

  constructor(pubsub: PubSubChannels, connect: (leader: Member) => Promise<PeerLink>) {
    this.pubsub = pubsub;
    this.connect = connect;
    pubsub.onChange = (kind, name, change) => {
      if (this.stream === null) void this.open();
      else this.send(kind, name, change);
    };
  }

  reportTo(leader: Member | null): void {
    if (leader?.incarnation === this.leader?.incarnation) return;
    this.leader = leader;
    this.stream?.close();
    this.stream = null;
    void this.open();
  }

  private send(kind: SubscriptionKind, name: string, change: number): void {
    if (name.length > channelBytesMax) return;
    const bytes = Buffer.allocUnsafe(headBytes + name.length);
    bytes[0] = kinds.indexOf(kind);
    bytes.writeInt32BE(change, 1);
    bytes.write(name, headBytes, "latin1");
    this.stream?.send(bytes);
  }

  private async open(): Promise<void> {
    const { leader, pubsub } = this;
    if (leader === null || this.isConnecting || this.stream !== null) return;
    if (kinds.every((kind) => pubsub.names(kind).length === 0)) return;
    this.isConnecting = true;
    const link = await this.connect(leader).catch(() => null);
    this.isConnecting = false;
    const closed = (): void => {
      this.stream = null;
      setTimeout(() => void this.open(), retryMs).unref();
    };
    if (link === null || this.leader !== leader) return closed();
    const events = { message: () => {}, closed };
    this.stream = link.open(serviceNumbers.subscriptions, Buffer.alloc(0), events);
    for (const kind of kinds)
      for (const name of pubsub.names(kind)) this.send(kind, name, pubsub.count(kind, name));
  }
}

/** Adds another node's subscribers to this node's counts. */
export function subscriptionsService({ counts }: PubSubChannels): Service {
  return (_, stream) => {
    /** Keyed by the kind's number followed by the name. */
    const reported = new Map<string, number>();
    const add = (row: string, change: number): void => {
      const sum = (reported.get(row) ?? 0) + change;
      if (sum === 0) reported.delete(row);
      else reported.set(row, sum);
      counts.add(kinds[Number(row[0])], row.slice(1), change);
    };
    return {
      message: (bytes) => {
        stream.consumed(bytes.length);
        if (bytes[0] < kinds.length)
          add(bytes[0] + bytes.toString("latin1", headBytes), bytes.readInt32BE(1));
      },
      closed: () => {
        for (const [row, sum] of reported) add(row, -sum);
      },
    };
  };
}
