// A change: kind u8 (0 channel, 1 pattern, 2 shard channel) | change in subscribers i32 | name.
// A marker: 3 u8. The receiver sends it back.
/**
 * Tells the other nodes of the group how many subscribers this node has, so that each can answer
 * for the whole group. A stream starts with all counts, and its receiver discards them when it
 * ends. Hazard: a slow node must neither hold up subscribers nor make their changes accumulate.
 * @module
 */
import type { SubscriptionKind } from "../redis/pubsub-api.ts";
import type { RedisServer } from "../redis/server/server.ts";
import type { PeerLink } from "./link.ts";
import { type Service, serviceNumbers } from "./services.ts";
import type { PeerStream, StreamEvents } from "./stream.ts";

const kinds: readonly SubscriptionKind[] = ["channels", "patterns", "shardChannels"];
const marker = Buffer.of(kinds.length);
const headBytes = 5;
const retryMs = 500;
/** After this time, subscribers no longer wait for a node until it has caught up. */
const confirmationMsMax = 1000;

type Reporting = Pick<RedisServer, "pubsub" | "host">;
type Connect = () => Promise<Pick<PeerLink, "open">>;

/** Adds to a count. A row is the number of a kind followed by a name. */
function addTo(counts: Map<string, number>, row: string, change: number): void {
  const sum = (counts.get(row) ?? 0) + change;
  if (sum === 0) counts.delete(row);
  else counts.set(row, sum);
}

/** The report to one other node. */
export class SubscriptionReport implements StreamEvents {
  private readonly server: Reporting;
  private readonly connect: Connect;
  private state: "idle" | "connecting" | "open" | "stopped" = "idle";
  private stream: PeerStream | null = null;
  private readonly unsent = new Map<string, number>();
  /** Those who wait for the next marker, and for the one in flight. Null if there is no marker. */
  private nextMarker: (() => void)[] | null = null;
  private sentMarker: (() => void)[] | null = null;
  private isLate = false;

  constructor(server: Reporting, connect: Connect) {
    this.server = server;
    this.connect = connect;
    this.openIfNeeded();
  }

  changed(kind: SubscriptionKind, name: string, change: number): void {
    if (this.state === "idle") void this.open();
    if (this.state !== "open") return;
    addTo(this.unsent, kinds.indexOf(kind) + name, change);
    this.writable();
  }

  /** Resolves once the node has counted the changes so far, or is late. */
  async confirmed(): Promise<void> {
    if (this.isLate || this.state === "idle") return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancel = this.server.host.later(confirmationMsMax, () => this.stopWaiting());
    this.nextMarker ??= [];
    this.nextMarker.push(resolve);
    this.writable();
    await promise;
    cancel();
  }

  private stopWaiting(): void {
    this.isLate = true;
    for (const waiting of [this.sentMarker, this.nextMarker])
      for (const resolve of waiting?.splice(0) ?? []) resolve();
  }

  writable(): void {
    const { stream, unsent } = this;
    if (stream === null) return;
    for (const [row, change] of unsent) {
      if (stream.congested) return;
      const head = Buffer.allocUnsafe(headBytes);
      head[0] = Number(row[0]);
      head.writeInt32BE(change, 1);
      stream.send(head, Buffer.from(row.slice(1), "latin1"));
      unsent.delete(row);
    }
    if (this.nextMarker === null || this.sentMarker !== null) return;
    this.sentMarker = this.nextMarker;
    this.nextMarker = null;
    stream.send(marker);
  }

  message(bytes: Buffer): void {
    this.stream?.consumed(bytes.length);
    for (const resolve of this.sentMarker ?? []) resolve();
    this.sentMarker = null;
    this.isLate = false;
    this.writable();
  }

  private openIfNeeded(): void {
    if (this.state === "stopped") return;
    this.state = "idle";
    if (kinds.some((kind) => this.server.pubsub.names(kind).length > 0)) void this.open();
    else this.isLate = false;
  }

  private async open(): Promise<void> {
    this.state = "connecting";
    // The membership reports a node that cannot be reached.
    const link = await this.connect().catch(() => null);
    if (this.state !== "connecting") return;
    if (link === null) return this.closed();
    this.state = "open";
    this.stream = link.open(serviceNumbers.subscriptions, Buffer.alloc(0), this);
    const { pubsub } = this.server;
    for (const [number, kind] of kinds.entries())
      for (const name of pubsub.names(kind))
        this.unsent.set(number + name, pubsub.count(kind, name));
    this.nextMarker ??= [];
    this.writable();
  }

  closed(): void {
    this.stopWaiting();
    this.state = "connecting";
    this.stream = this.sentMarker = null;
    this.unsent.clear();
    this.server.host.later(retryMs, () => this.openIfNeeded());
  }

  stop(): void {
    this.stopWaiting();
    this.state = "stopped";
    this.stream?.close();
  }
}

/** Adds another node's subscribers to this node's counts. */
export function subscriptionsService({ group }: Reporting["pubsub"]): Service {
  return (_, stream) => {
    const reported = new Map<string, number>();
    const add = (row: string, change: number): void => {
      addTo(reported, row, change);
      group.add(kinds[Number(row[0])], row.slice(1), change);
    };
    return {
      message: (bytes) => {
        stream.consumed(bytes.length);
        if (bytes[0] < kinds.length)
          add(bytes[0] + bytes.toString("latin1", headBytes), bytes.readInt32BE(1));
        else if (bytes.equals(marker)) stream.send(marker);
      },
      closed: () => {
        for (const [row, sum] of reported) add(row, -sum);
      },
    };
  };
}
