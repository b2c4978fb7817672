/**
 * The connection of a Redis replica or of `redis-cli --rdb`. Once the data begins, the connection
 * carries only the replication stream, so the client's commands get no replies.
 *
 * Hazard: the stream is a plaintext copy of all keys. The rights are therefore checked at the start
 * and after every change to the user, and the audit log records the start and the end.
 * @module
 */

import { placeOf } from "../../audit/event.ts";
import { isLoopbackEndpoint } from "../../base/address.ts";
import { StrongroomError } from "../../base/errors.ts";
import { replicaBytesFor } from "../../base/memory-budget.ts";
import type {
  RedisHandshake,
  RedisReplicaLimits,
  RedisReplicaLink,
  RedisReplicaSink,
  RedisSyncRequest,
} from "../../replica/api/redis-replicas-api.ts";
import { Args } from "../../state/commands/args.ts";
import type { ClientConnection } from "./client-connection.ts";
import type { ServerContext, TableEntry } from "./context.ts";

/** Nothing more is written while the socket has more unsent bytes than this. */
const unsentBytesMax = 256 * 1024;

type Resync = Parameters<RedisReplicaSink["started"]>[0];

export const newHandshake = (): RedisHandshake => ({
  port: 0,
  acceptsEndMarker: false,
  valkeyMajor: 0,
  isSnapshotOnly: false,
  contents: "all",
});

const passwordReplaced = "its password has been replaced";
const forbidden = (detail: string): StrongroomError =>
  new StrongroomError("REDIS_REPLICA_FORBIDDEN", detail);

/** Reads the parameters from the server, so that they outlive the connection. */
function limitsOf(server: ServerContext, bytesMax: number): RedisReplicaLimits {
  const { settings, outputLimits, engine } = server;
  const numberOf = (name: string): number => Number(settings.get(name));
  const { hardBytes, softBytes, softSeconds } = outputLimits.ofReplicas;
  const backlogBytes = Math.min(numberOf("repl-backlog-size"), bytesMax);
  // As in Redis, a limit below the size of the backlog would save no memory.
  const atLeastBacklog = (bytes: number): number =>
    Math.min(Math.max(bytes, backlogBytes), bytesMax);
  return {
    backlogBytes,
    backlogTtlMs: numberOf("repl-backlog-ttl") * 1000,
    timeoutMs: numberOf("repl-timeout") * 1000,
    pingPeriodMs: numberOf("repl-ping-replica-period") * 1000,
    hardBytes: atLeastBacklog(hardBytes === 0 ? engine.memoryLimits.temporaryMax : hardBytes),
    softBytes: softBytes === 0 ? 0 : atLeastBacklog(softBytes),
    softMs: softSeconds * 1000,
  };
}

export class RedisReplicaConnection implements RedisReplicaSink {
  private readonly server: ServerContext;
  private readonly client: ClientConnection;
  private readonly command: TableEntry;
  private readonly outcome = Promise.withResolvers<Resync>();
  private readonly bytesMax: number;
  private link: RedisReplicaLink | null = null;
  private hasStarted = false;
  private sentBytes = 0;
  private wake: () => void = () => {};

  constructor(server: ServerContext, client: ClientConnection, command: "sync" | "psync") {
    this.server = server;
    this.client = client;
    this.bytesMax = replicaBytesFor(server.host.processStats().totalMemoryBytes);
    this.command = server.table.byName(command) as TableEntry;
  }

  /**
   * Resolves when the data begins.
   * @throws REDIS_REPLICAS_OFF, REDIS_REPLICA_*, in which case the connection remains usable.
   */
  async open(position: RedisSyncRequest["position"]): Promise<Resync> {
    const { server, client } = this;
    const { session, transport, address } = client;
    const { redisReplicas } = server.engine;
    if (redisReplicas == null)
      throw new StrongroomError("REDIS_REPLICA_INTERRUPTED", "the node is not serving yet");
    if (redisReplicas.status() === null) throw new StrongroomError("REDIS_REPLICAS_OFF");
    if (!transport.unix && transport.encrypted !== true && !isLoopbackEndpoint(address))
      throw forbidden("it does not use TLS");
    if (!this.isPermitted) throw forbidden("its user may not read all keys");
    if (!this.hasPassword) throw forbidden(passwordReplaced);
    const host = transport.unix ? "unix" : (placeOf(address).from as string);
    session.replica = this;
    this.link = redisReplicas.open(
      { ...(session.handshake ?? newHandshake()), host, position },
      this,
    );
    return this.outcome.promise;
  }

  private get isPermitted(): boolean {
    const { user } = this.client.session;
    return user.enabled && user.allowsOnAllKeys(this.command.access, new Args(), 0);
  }

  /** Called when the connection's user has been changed or deleted. */
  checkRights(): void {
    if (!this.isPermitted) this.link?.close(forbidden("its user has lost the required rights"));
    else if (!this.hasPassword) this.link?.close(forbidden(passwordReplaced));
  }

  /** Other connections outlive their password, as in Redis, but this one receives all data. */
  private get hasPassword(): boolean {
    const { user, passwordDigest, usesCertificate } = this.client.session;
    return usesCertificate || user.nopass || user.digests.has(passwordDigest ?? "");
  }

  acknowledge(offset: number): void {
    this.link?.acknowledge(offset);
  }

  /** Called when the socket has sent all bytes. */
  drained(): void {
    this.wake();
  }

  /** Called when the connection has closed. */
  gone(): void {
    this.link?.close(null);
  }

  get receivedBytes(): number {
    return this.client.totals.inputBytes;
  }

  limits(): RedisReplicaLimits {
    return limitsOf(this.server, this.bytesMax);
  }

  started(resync: Resync): void {
    this.hasStarted = true;
    this.client.session.replies = "off";
    this.client.refresh();
    this.outcome.resolve(resync);
  }

  write(bytes: Buffer): void {
    const { client } = this;
    client.mute(false);
    client.forward(bytes, true);
    client.mute(client.session.replies !== "on");
    this.sentBytes += bytes.length;
  }

  async ready(): Promise<void> {
    await this.server.engine.nextTurn();
    if (this.client.stats.outputBytes <= unsentBytesMax) return;
    await new Promise<void>((resolve) => {
      this.wake = resolve;
    });
  }

  ended(error: StrongroomError | null): void {
    const { server, client } = this;
    if (!this.hasStarted) {
      client.session.replica = null;
      this.outcome.reject(error ?? new StrongroomError("REDIS_REPLICA_INTERRUPTED", "it left"));
      return;
    }
    server.audit.replicationEnded(client, this.sentBytes, error);
    // A log entry may be running, during which no socket may be closed.
    server.host.later(0, () => (error === null ? client.closeAfterReplies() : client.kill()));
  }
}
