/**
 * The members of the simulated etcd, and the connections to them. All members share one store, so
 * every answer is linearizable. Requests may be executed in a different order than they were sent,
 * after the caller has given up, and twice.
 * @module
 */
import {
  type GrpcCall,
  type GrpcConnection,
  GrpcError,
  type GrpcStreamEvents,
  grpcStatus,
} from "../../../src/platform/net/grpc.ts";
import type { EtcdServers } from "../../../src/storage/log/etcd/client/channel.ts";
import { method } from "../../../src/storage/log/etcd/client/requests.ts";
import { type Network, Pipe } from "../network.ts";
import type { Actor, World } from "../world.ts";
import { answer, isAppend, watch } from "./api.ts";
import { EtcdStore } from "./store.ts";

const headerBytes = 100;

export class EtcdService {
  store = new EtcdStore();
  /** The machines to which an attacker shows another store. */
  readonly forks = new Map<string, EtcdStore>();
  /** The machines that a firewall keeps away. */
  readonly barred = new Set<string>();
  /** `down` refuses connections. `silent` takes requests, and answers none. */
  readonly members: ("up" | "down" | "silent")[] = ["up", "up", "up"];
  /** Until then etcd has no quorum, and requests wait. */
  stalledUntilMs = 0;
  /** Until then appends to the log wait, while leases are still renewed. */
  appendsStalledUntilMs = 0;
  /** Share of the transactions that are executed late, or again. */
  lateShare = 0;
  quotaBytes = 2 ** 31;
  /** The member whose database file has flipped bits, if any. */
  decayed: number | null = null;
  /** Sees each request. */
  onRequest: (request: Buffer) => void = () => {};
  readonly connections = new Set<Connection>();
  /** Earlier states of the store. */
  readonly backups: EtcdStore[] = [];
  /** The name of this etcd's machine on the network. */
  readonly host: string;
  readonly world: World;
  readonly network: Network;

  constructor(world: World, network: Network, host = "etcd") {
    this.host = host;
    this.world = world;
    this.network = network;
  }

  serversOf(actor: Actor): EtcdServers {
    const connect = (url: string): Omit<GrpcConnection, "page"> =>
      new Connection(this, actor, Number(url.at(-1)));
    const endpoints = this.members.map((_, member) => `http://${this.host}:${member}`);
    return { connect: connect as unknown as EtcdServers["connect"], endpoints };
  }

  storeOf(machine: string): EtcdStore {
    return this.forks.get(machine) ?? this.store;
  }

  /** Breaks the connections to a member, or to all. */
  disconnect(member?: number): void {
    for (const one of [...this.connections]) if ((member ?? one.member) === one.member) one.reset();
  }

  /** Starts all members again with other data. */
  replace(store: EtcdStore): void {
    this.store = store;
    this.forks.clear();
    this.barred.clear();
    this.disconnect();
  }

  heal(): void {
    this.members.forEach((state, member) => {
      if (state === "silent") this.disconnect(member);
    });
    this.members.fill("up");
    this.lateShare = 0;
    this.appendsStalledUntilMs = 0;
  }
}

class Connection {
  closed = false;
  readonly member: number;
  private readonly etcd: EtcdService;
  private readonly actor: Actor;
  private readonly store: EtcdStore;
  private readonly up: Pipe;
  private readonly down: Pipe;
  /** The functions that end the open calls, and the watches. */
  private readonly calls = new Set<(error: GrpcError) => void>();
  private readonly watches: (() => void)[] = [];
  private isReset = false;

  constructor(etcd: EtcdService, actor: Actor, member: number) {
    this.etcd = etcd;
    this.actor = actor;
    this.member = member;
    this.store = etcd.storeOf(actor.name);
    this.up = new Pipe(etcd.network.link(actor.name, etcd.host), etcd.world.outside);
    this.down = new Pipe(etcd.network.link(etcd.host, actor.name), actor);
    etcd.connections.add(this);
    actor.onKill.add(this.close);
  }

  unary(call: GrpcCall, timeoutMs: number): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const end = (result: Buffer | GrpcError): void => {
        timer.cancelled = true;
        this.calls.delete(end);
        if (result instanceof GrpcError) reject(result);
        else resolve(result);
      };
      const late = () => end(new GrpcError(grpcStatus.deadlineExceeded, "no answer"));
      const timer = this.etcd.world.after(timeoutMs, late, this.actor);
      this.begin(call, end, (request) => this.schedule(call.path, request, end));
    });
  }

  stream(call: GrpcCall, _complete: boolean, events: GrpcStreamEvents): () => void {
    let stop = (): void => {};
    const ended = (error: GrpcError): void => {
      if (this.calls.delete(ended)) events.ended(error);
    };
    const deliver = (response: Buffer) => this.calls.has(ended) && events.message(response);
    this.begin(call, ended, (request) => {
      if (!this.calls.has(ended) || this.closed) return;
      stop = watch(this.store, request, (response) => this.reply(response, deliver));
      this.watches.push(stop);
    });
    return () => {
      this.calls.delete(ended);
      stop();
    };
  }

  private begin(call: GrpcCall, end: (error: GrpcError) => void, arrive: (all: Buffer) => void) {
    const { etcd } = this;
    this.calls.add(end);
    if (this.closed) return this.fail();
    if (this.actor.mayThrow()) return;
    const request = Buffer.concat(call.message);
    etcd.world.record(request);
    etcd.onRequest(request);
    this.up.send(request.length + headerBytes, () => {
      if (etcd.members[this.member] === "down" || etcd.barred.has(this.actor.name)) this.reset();
      else if (etcd.members[this.member] === "up" && !this.isReset) arrive(request);
    });
  }

  private schedule(path: string, request: Buffer, end: (result: Buffer | GrpcError) => void) {
    const { etcd, store, member } = this;
    const { world } = etcd;
    const execute = (): Buffer | GrpcError => {
      try {
        const { length } = store.history;
        const { quotaBytes, decayed } = etcd;
        const at = { store, member, quotaBytes, isDecayed: decayed === member };
        const response = answer(at, path, request);
        for (const { key, value, modified } of store.history.slice(length))
          world.detail(
            `${this.actor.name}: ${value ? "put" : "delete"} ${etcd.host}${key} at ${modified}`,
          );
        return response;
      } catch (error) {
        if (error instanceof GrpcError) return error;
        throw error;
      }
    };
    const isHeld =
      etcd.appendsStalledUntilMs > world.nowMs && path === method.transaction && isAppend(request);
    const untilMs = Math.max(etcd.stalledUntilMs, isHeld ? etcd.appendsStalledUntilMs : 0);
    let ms = Math.max(0, untilMs - world.nowMs) + world.between(0.2, 3);
    if (path === method.transaction && world.chance() < etcd.lateShare) {
      const lateMs = 10 ** world.between(1, 4.2);
      if (world.chance() < 0.7) world.after(ms + lateMs, execute);
      else ms += lateMs;
    }
    world.after(ms, () => this.reply(execute(), end));
  }

  private reply<T extends Buffer | GrpcError>(result: T, deliver: (result: T) => void): void {
    if (this.closed || this.isReset || this.etcd.members[this.member] !== "up") return;
    const bytes = result instanceof GrpcError ? 0 : result.length;
    this.down.send(bytes + headerBytes, () => deliver(result));
  }

  /** Ends the connection at etcd's side. */
  reset(): void {
    if (this.isReset || this.closed) return;
    this.isReset = true;
    this.down.discard();
    this.down.send(headerBytes, this.close);
  }

  readonly close = (): void => {
    this.closed = true;
    this.up.discard();
    this.down.discard();
    for (const stop of this.watches.splice(0)) stop();
    this.etcd.connections.delete(this);
    this.actor.onKill.delete(this.close);
    this.fail();
  };

  private fail(): void {
    const end = (): void => {
      for (const ended of [...this.calls])
        ended(new GrpcError(grpcStatus.unavailable, "the connection was lost"));
    };
    if (this.calls.size > 0) this.etcd.world.after(0, end, this.actor);
  }
}
