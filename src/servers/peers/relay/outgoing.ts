/**
 * The follower's end of a relay: finds the leader, opens a stream to it, and carries one client's
 * commands. The search is repeated only until a leader has accepted the client, because no command
 * is sent before then. `redis/connection/client-relay.ts` describes the relay as a whole.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { withTimeout } from "../../../base/timeout.ts";
import { systemScheduler } from "../../../platform/process/scheduler.ts";
import type { ClusterView } from "../../../replica/api/peer-api.ts";
import type { Member } from "../../../storage/log/cluster-log.ts";
import type {
  FirstSession,
  Relay,
  RelayEvents,
  RelayedSession,
  WatchMessage,
} from "../../redis/cluster-api.ts";
import type { PeerLink } from "../link.ts";
import { serviceNumbers } from "../services.ts";
import type { PeerStream, StreamEvents } from "../stream.ts";
import {
  commandsHead,
  decodeAnswered,
  decodeChanged,
  decodeDrain,
  decodeScripts,
  decodeWatches,
  encodeWatches,
  endedHead,
  sessionHead,
  toFollower,
} from "./messages.ts";
import { Pieces } from "./pieces.ts";

/** A new leader usually takes over within 3 s. */
const searchMsMax = 5000;
/** The delay between attempts grows by this step. A handover needs only a few attempts. */
const retryStepMs = 2;
const retryMsMax = 50;
const connectMsMax = 200;
/** The number of waiting clients that a new leader receives per round trip. */
const openingMax = 256;
/** After a failed search for the leader, other searches fail immediately for this long. */
const knownMs = 1000;
/**
 * Above this total, each client sends one batch of commands at a time. Otherwise an overloaded
 * leader would have to buffer a full window for every client that pipelines.
 */
const awaitedBytesMax = 16 << 20;
const noLeader = new StrongroomError("CLUSTER_NO_LEADER");
const ownLeadership = new StrongroomError("PEER_UNREACHABLE", "this node is now the leader");

/** The parts that all relayed clients share. */
export interface RelayNetwork {
  readonly view: ClusterView;
  /** When a client last found no leader, on the monotonic clock. */
  noLeaderMs: number;
  /** The sum of `awaitedBytes` over all relays. */
  awaitedBytes: number;
  /**
   * The relays that have failed to reach a leader, oldest first. Only the first one keeps trying,
   * because thousands of them would leave this node no time to take over.
   */
  readonly searching: Set<OutgoingRelay>;
  connect(leader: Member): Promise<Pick<PeerLink, "open">>;
  /** Called when the relay has ended. */
  ended(relay: OutgoingRelay): void;
}

export class OutgoingRelay implements Relay, StreamEvents {
  private readonly network: RelayNetwork;
  private readonly session: FirstSession;
  private readonly events: RelayEvents;
  private readonly commands = new Pieces(commandsHead);
  private stream: PeerStream | null = null;
  /** The incarnation of the node that receives the commands. */
  private target = "";
  private accepted = false;
  private ended = false;
  private readonly endMs: number;
  private attempts = 0;
  /** The size of the commands since the leader's last message. */
  private awaitedBytes = 0;

  constructor(network: RelayNetwork, session: FirstSession, events: RelayEvents) {
    this.network = network;
    this.session = session;
    this.events = events;
    const now = performance.now();
    const isKnown = now - network.noLeaderMs < knownMs;
    this.endMs = now + (isKnown ? 0 : searchMsMax);
    // The caller must receive this object before any event. On the leader the search ends
    // immediately, and a caller that retries it must not starve the event loop.
    (network.view.leads ? setImmediate : queueMicrotask)(this.search);
  }

  /** Opens a stream to the leader, as soon as there is one. */
  private readonly search = (): void => {
    const { view } = this.network;
    if (this.ended) return;
    if (view.leads && !view.isStalled) this.end(ownLeadership);
    else if (this.attempts++ > 0 && performance.now() > this.endMs) this.fail();
    else this.open().catch(() => this.searchLater());
  };

  private searchLater(): void {
    if (this.ended) return;
    if (performance.now() < this.endMs) {
      const [first] = this.network.searching.add(this);
      if (first !== this) return;
    }
    setTimeout(this.search, Math.min(this.attempts * retryStepMs, retryMsMax));
  }

  /** Passes the search on to the next relay, and lets a group follow if the leader was found. */
  private stopSearching(): void {
    const { searching } = this.network;
    const [first] = searching;
    searching.delete(this);
    if (first !== this) return;
    let left = this.accepted ? openingMax : 1;
    for (const next of searching) {
      if (this.accepted) next.attempts = 0;
      queueMicrotask(next.search);
      if (--left === 0) return;
      searching.delete(next);
    }
  }

  private fail(): void {
    this.network.noLeaderMs = performance.now();
    this.end(noLeader);
  }

  /** @throws if there is no other leader, or if it cannot be reached. */
  private async open(): Promise<void> {
    const { leader, self } = this.network.view;
    // A node whose data belongs to another history must not hide that from its clients.
    if (leader === null || leader.incarnation === self.incarnation || self.waits) throw noLeader;
    // A machine that is down does not answer, and another node may take over in the meantime.
    const link = await withTimeout(systemScheduler, connectMsMax, this.network.connect(leader));
    if (link === undefined) throw noLeader;
    if (this.ended) return;
    this.target = leader.incarnation;
    const request = Buffer.from(JSON.stringify(this.session));
    this.stream = link.open(serviceNumbers.relay, request, this);
  }

  /** Called when the leader may have changed. */
  leaderChanged(): void {
    const { leader, members } = this.network.view;
    const replaced = leader !== null && leader.incarnation !== this.target;
    if (this.stream === null || !replaced) return;
    // A forced takeover deletes the liveness record of the former leader, but a handover does not.
    const responds = members.some(({ alive, incarnation }) => alive && incarnation === this.target);
    if (this.accepted && responds) {
      this.events.drain(null);
      return;
    }
    this.stream.close();
    this.closed(new StrongroomError("PEER_UNREACHABLE", "another node is now the leader"));
  }

  get unsentBytes(): number {
    return this.commands.bytes;
  }

  get congested(): boolean {
    return this.commands.bytes > 0 || this.stream?.congested === true;
  }

  get backlogged(): boolean {
    return this.network.awaitedBytes > awaitedBytesMax;
  }

  private setAwaited(bytes: number): void {
    this.network.awaitedBytes += bytes - this.awaitedBytes;
    this.awaitedBytes = bytes;
  }

  send(commands: Buffer): void {
    if (!this.ended) this.setAwaited(this.awaitedBytes + commands.length);
    if (this.stream !== null && this.commands.sendNow(this.stream, commands, true)) return;
    this.commands.add(commands, true);
    if (this.stream !== null) this.commands.send(this.stream);
  }

  update(session: RelayedSession): void {
    this.stream?.send(sessionHead, Buffer.from(JSON.stringify(session)));
  }

  sendWatches(message: WatchMessage): void {
    this.stream?.send(encodeWatches(message));
  }

  abandon(): void {
    this.stream?.send(endedHead);
  }

  consumed(bytes: number): void {
    this.stream?.consumed(bytes);
  }

  message(bytes: Buffer): void {
    const wasAwaited = this.awaitedBytes > 0;
    this.setAwaited(0);
    this.deliver(bytes);
    if (wasAwaited && !this.ended && !this.congested) this.events.writable();
  }

  private deliver(bytes: Buffer): void {
    if (bytes[0] === toFollower.replies || bytes[0] === toFollower.part) {
      // The replies are reported once the client has read them, but the type counts as well.
      this.stream?.consumed(1);
      this.events.replies(bytes.subarray(1), bytes[0] === toFollower.replies);
      return;
    }
    this.stream?.consumed(bytes.length);
    if (bytes[0] === toFollower.changed) {
      this.events.changed(decodeChanged(bytes));
      return;
    }
    if (bytes[0] === toFollower.drain) {
      this.events.drain(decodeDrain(bytes));
      return;
    }
    if (bytes[0] === toFollower.watches) {
      this.events.watching(decodeWatches(bytes));
      return;
    }
    if (bytes[0] === toFollower.scripts) {
      this.events.sentScripts(decodeScripts(bytes));
      return;
    }
    if (!this.accepted) {
      this.accepted = true;
      this.stopSearching();
      this.events.opened();
      return;
    }
    const { sent, bytes: waiting } = this.commands;
    const { count, db } = decodeAnswered(bytes);
    if (waiting === 0 && count === sent >>> 0) this.events.answered(db);
  }

  writable(): void {
    if (this.stream !== null) this.commands.send(this.stream);
    if (!this.congested) this.events.writable();
  }

  closed(error: StrongroomError | null): void {
    this.stream = null;
    // Nothing was sent yet, so another attempt is safe.
    if (!this.accepted) this.searchLater();
    else this.end(error);
  }

  close(): void {
    if (this.ended) return;
    this.ended = true;
    this.stream?.close();
    this.stopSearching();
    this.setAwaited(0);
    this.network.ended(this);
  }

  private end(error: StrongroomError | null): void {
    if (this.ended) return;
    this.ended = true;
    this.stopSearching();
    this.setAwaited(0);
    this.network.ended(this);
    this.events.closed(error);
  }
}
