/**
 * A client of another node, whose commands this node runs because it is the leader. To the Redis
 * layer it is a connection like any other, with this module in place of its socket. Only the leader
 * accepts such clients, because two nodes that disagree about the leader could otherwise pass a
 * command back and forth. `redis/connection/client-relay.ts` describes the relay as a whole.
 * @module
 */

import { StrongroomError } from "../../../base/errors.ts";
import { outputGate } from "../../../base/output-gate.ts";
import type { Chunk } from "../../../resp/pool.ts";
import type { FirstSession, RelayedSession, WatchMessage } from "../../redis/cluster-api.ts";
import type { Connection } from "../../redis/connection/connection.ts";
import { SharedWatches } from "../../redis/connection/shared-watches.ts";
import type { Transport } from "../../redis/connection-api.ts";
import { addRelayed, applySession } from "../../redis/server/leadership.ts";
import type { RedisServer } from "../../redis/server/server.ts";
import type { Service } from "../services.ts";
import type { SilenceWatcher } from "../silence.ts";
import type { PeerStream, StreamEvents } from "../stream.ts";
import {
  changedHead,
  decodeFirstSession,
  decodeSession,
  decodeWatches,
  encodeAnswered,
  encodeDrain,
  encodeWatches,
  partHead,
  repliesHead,
  scriptsHead,
  toLeader,
} from "./messages.ts";
import { Pieces } from "./pieces.ts";

/**
 * If more changed key names than this are queued for a slow client, it must drop its whole cache.
 */
const changesBytesMax = 1 << 20;

class IncomingRelay implements Transport, StreamEvents, SilenceWatcher {
  readonly relayed = true;
  readonly origin: RelayedSession["origin"];
  readonly address: string;
  readonly localAddress: string;
  readonly unix = false;
  readonly fd = -1;
  isDraining = false;
  private readonly server: RedisServer;
  private readonly stream: PeerStream;
  private readonly connection: Connection;
  private readonly watches: SharedWatches;
  private readonly unsent = new Pieces(repliesHead, partHead);
  /** Changed keys that have not been reported to the other node. Null means all keys. */
  private changes: string[] | null = [];
  private changesBytes = 0;
  /** The number of command messages received, and the number that were reported as answered. */
  private received = 0;
  private answered = -1;
  /** The bytes that the current `flush` has not yet taken from the connection. */
  private untaken = 0;
  private paused = false;
  /** Received bytes that have not been reported as processed. */
  private owed = 0;
  private ending = false;
  /** The client has closed its side. A blocking command must not take an element for it. */
  private isAbandoned = false;

  constructor(server: RedisServer, session: FirstSession, stream: PeerStream) {
    this.server = server;
    this.stream = stream;
    this.origin = session.origin;
    this.address = session.address;
    this.localAddress = session.localAddress;
    this.connection = addRelayed(server, this, session);
    this.watches = new SharedWatches(server, this.connection.session, this);
    for (const script of session.scripts) this.connection.sentScripts?.add(script);
    this.connection.sentScripts?.takeNew();
    this.acknowledge();
  }

  get unsentBytes(): number {
    return this.unsent.bytes;
  }
  get sentMark(): number {
    return this.unsent.sent;
  }

  message(bytes: Buffer): void {
    const { connection } = this;
    this.owed += bytes.length;
    if (!this.paused) this.report();
    if (bytes[0] === toLeader.session) {
      applySession(this.server, connection, decodeSession(bytes.subarray(1)));
      return;
    }
    if (bytes[0] === toLeader.ended) this.isAbandoned = true;
    else if (bytes[0] === toLeader.watches) this.watches.receive(decodeWatches(bytes));
    else {
      this.received++;
      connection.receive(bytes, 1, bytes.length);
    }
    this.acknowledge();
  }

  /** Tells the other node when all its commands have been answered. Called after any progress. */
  acknowledge(): void {
    const { connection, received } = this;
    if (this.isAbandoned && connection.waitsToBlock) connection.closeAfterReplies();
    else if (this.isAbandoned) connection.unblock("closed");
    if (this.answered === received || this.unsent.bytes > 0 || !connection.quiet) return;
    if (this.watches.hasQuestion) return;
    this.answered = received;
    this.watches.share();
    this.stream.send(encodeAnswered(received, connection.session.db));
  }

  sendWatches(message: WatchMessage): void {
    this.stream.send(encodeWatches(message));
  }

  drain(unfinished: readonly Buffer[] | null): void {
    if (this.isDraining && unfinished === null) return;
    this.isDraining = true;
    this.stream.send(encodeDrain(unfinished));
  }

  parked(): void {
    if (this.isAtRisk) this.stream.watchSilence(this);
  }

  /** True while a push would remove an element for the client, which a dead node would lose. */
  get isAtRisk(): boolean {
    const { connection, server } = this;
    const waits = connection.blocked && server.engine.blocked.commandOf(connection)?.spec.waits;
    return Boolean(waits && waits.type !== "stream" && waits.target === undefined);
  }

  /** Hands the command back, so that the client's node sends it again if it is still running. */
  silent(): void {
    this.connection.unblock("moved");
  }

  private report(): void {
    this.stream.consumed(this.owed);
    this.owed = 0;
  }

  flush(): void {
    outputGate.assertOpen();
    const scripts = this.connection.sentScripts?.takeNew();
    if (scripts) this.stream.send(scriptsHead, Buffer.from(JSON.stringify(scripts)));
    this.untaken = this.connection.writer.pending;
    this.connection.writer.drain(this.take);
    this.unsent.send(this.stream);
    this.sendChanges();
    this.acknowledge();
  }

  /** The client must get the replies of its earlier reads before it hears of the change. */
  changed(keys: readonly string[] | null): void {
    if (keys === null) this.changes = null;
    else if (this.changes !== null) {
      for (const key of keys) this.changesBytes += key.length;
      if (this.changesBytes > changesBytesMax) this.changes = null;
      else this.changes.push(...keys);
    }
    if (this.connection.writer.pending === 0) this.sendChanges();
  }

  private sendChanges(): void {
    const { changes, unsent, stream } = this;
    if (changes?.length === 0 || unsent.bytes > 0 || stream.congested) return;
    stream.send(changedHead, Buffer.from(JSON.stringify(changes)));
    this.changes = [];
    this.changesBytes = 0;
  }

  private readonly take = (chunk: Chunk, from: number, to: number): void => {
    const bytes = chunk.buffer.subarray(from, to);
    this.untaken -= bytes.length;
    // A former leader passes on the next leader's replies, of which it may have only a part.
    const isWhole = this.untaken === 0 && !this.connection.writer.isCut;
    if (!this.unsent.sendNow(this.stream, bytes, isWhole))
      this.unsent.add(Buffer.from(bytes), isWhole);
    this.server.buffers.give(chunk);
  };

  writable(): void {
    this.unsent.send(this.stream);
    this.sendChanges();
    if (this.unsent.bytes > 0) return;
    if (this.ending) this.finish();
    else {
      this.connection.drained();
      this.acknowledge();
    }
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
    this.report();
    this.acknowledge();
  }

  end(): void {
    this.ending = true;
    if (this.unsent.bytes === 0) this.finish();
  }

  private finish(): void {
    this.destroy();
    this.connection.gone();
  }

  destroy(): void {
    this.watches.close();
    // The client itself stays connected if only the leader has changed.
    const deposed = this.server.relays || this.isDraining;
    this.stream.close(deposed ? new StrongroomError("PEER_UNREACHABLE", "not the leader") : null);
  }

  closed(): void {
    this.watches.close();
    this.connection.gone();
  }
}

/** The service that accepts other nodes' clients. A node that is not the leader rejects them. */
export function relayService(server: RedisServer): Service {
  return (request, stream) => {
    const session = decodeFirstSession(request);
    if (!server.relays && !server.isStopping) return new IncomingRelay(server, session, stream);
    stream.close(new StrongroomError("PEER_UNREACHABLE", "this node is not the leader"));
    return { message: () => {}, closed: () => {} };
  };
}
