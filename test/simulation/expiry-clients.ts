/**
 * Clients that create a key or a hash field with a deadline, renew it at the last moment, and read
 * it meanwhile. It must live until its deadline and no longer, and must never return.
 * @module
 */
import { ReplyError, type Value } from "../../src/resp/values.ts";
import { type Clients, secret } from "./clients.ts";
import type { Group } from "./cluster.ts";
import type { Machine } from "./machine.ts";
import { Finding } from "./world.ts";

/** How long a pending write may keep a key readable after its deadline. */
const overdueMsMax = 1000;
const readsPerLease = 8;
/** A stall hides other faults, so it is rare among them. */
const stallShare = 0.015;

type Command = [name: string, ...args: string[]];

interface Commands {
  create(key: string, atMs: string): Command;
  renew(key: string, atMs: string): Command;
  persist(key: string): Command;
  /** Replies with 1 or 0. */
  exists(key: string): Command;
}

const kinds: readonly Commands[] = [
  {
    create: (key, atMs) => ["set", key, secret, "nx", "pxat", atMs],
    renew: (key, atMs) => ["pexpireat", key, atMs],
    persist: (key) => ["persist", key],
    exists: (key) => ["exists", key],
  },
  {
    create: (key, atMs) => ["hsetex", key, "pxat", atMs, "fields", "1", "f", secret],
    renew: (key, atMs) => ["hpexpireat", key, atMs, "fields", "1", "f"],
    persist: (key) => ["hpersist", key, "fields", "1", "f"],
    exists: (key) => ["hexists", key, "f"],
  },
];

/** Times are those of the true wall clock. */
interface Sighting {
  readonly exists: boolean;
  readonly beganMs: number;
  readonly endedMs: number;
  /** How far the group's time may have been ahead, and behind. */
  readonly aheadMsMax: number;
  readonly behindMsMax: number;
}

interface Lease {
  readonly key: string;
  /** The two differ if the outcome of the renewal is unknown. */
  earliestEndMs: number;
  latestEndMs: number;
  readonly sightings: Sighting[];
}

const isAnswer = (reply: Value | undefined): boolean =>
  reply !== undefined && !(reply instanceof ReplyError);

export class ExpiryClients {
  private readonly group: Group;
  private readonly clients: Clients;
  private readonly leases: Lease[] = [];
  private keys = 0;

  constructor(group: Group, clients: Clients) {
    this.group = group;
    this.clients = clients;
  }

  /** Runs until the faults end. */
  async work(): Promise<void> {
    const { cluster } = this.group;
    const running: Promise<void>[] = [];
    while (cluster.isFaulty) {
      await cluster.world.sleep(cluster.world.between(0, 1500));
      const stalls = cluster.world.chance() < stallShare;
      running.push(
        this.hold(stalls ? "other write" : null).catch((error) => cluster.world.fail(error)),
      );
    }
    await Promise.all(running);
  }

  private async send(command: Command, to?: Machine): Promise<Value | undefined> {
    const leader = to ?? this.group.cluster.world.pick(this.group.leaders);
    return leader === undefined
      ? new ReplyError("no leader")
      : this.clients.send(leader, ...command);
  }

  /** @param stalled - What etcd holds back from just before the deadline. */
  async hold(stalled: "other write" | "renewal" | null): Promise<void> {
    const { cluster } = this.group;
    const { world } = cluster;
    const commands = world.pick(kinds);
    const key = `${this.clients.prefix}lease${++this.keys}`;
    const endMs = Math.floor(world.wallMs + world.between(100, 5000));
    if (!isAnswer(await this.send(commands.create(key, `${endMs}`)))) return;
    const lease: Lease = { key, earliestEndMs: endMs, latestEndMs: endMs, sightings: [] };
    this.leases.push(lease);
    const at = (offsetMs: number) => world.sleep(Math.max(0, endMs + offsetMs - world.wallMs));
    const reads = Array.from({ length: readsPerLease }, async () => {
      await at(10 ** world.between(-1, 3.9) * world.pick([1, 1, 1, -1]));
      if (cluster.isFaulty) await this.read(lease, commands);
    });
    await at(-(10 ** world.between(-1, 2.5)));
    if (cluster.isFaulty && stalled === "other write")
      reads.push(this.readInStall(lease, commands));
    else if (stalled === "renewal") await this.renewInStall(lease, commands);
    else if (cluster.isFaulty && world.chance() < 0.7) await this.renew(lease, commands);
    await Promise.all(reads);
  }

  /** Keeps a write to another key pending for longer than the key may outlive its deadline. */
  private async readInStall(lease: Lease, commands: Commands): Promise<void> {
    const { cluster, home } = this.group;
    const { world, plan } = cluster;
    const lateMs = plan.log.validMs + overdueMsMax + 400;
    world.note("APPENDS STALL");
    cluster.count("appends stall");
    home.appendsStalledUntilMs = world.nowMs + lateMs + 100;
    const pending = this.send(["set", `${lease.key}:other`, secret]);
    await world.sleep(lateMs);
    if (cluster.isFaulty) await this.read(lease, commands);
    await pending;
  }

  /** Reads the key after its deadline, both before and after its renewal is applied. */
  private async renewInStall(lease: Lease, commands: Commands): Promise<void> {
    const { cluster, home } = this.group;
    const { world } = cluster;
    const lateMs = lease.latestEndMs - world.wallMs + 100;
    world.note("A RENEWAL STALLS");
    home.appendsStalledUntilMs = world.nowMs + lateMs + 100;
    const pending = this.renew(lease, commands);
    await world.sleep(lateMs);
    await this.read(lease, commands);
    await pending;
    await this.read(lease, commands);
  }

  private async renew(lease: Lease, commands: Commands): Promise<void> {
    const { world } = this.group.cluster;
    const { key, latestEndMs } = lease;
    const endMs = latestEndMs + world.pick([3000, 3_600_000 * 24 * 400, Infinity]);
    lease.latestEndMs = endMs;
    const command = endMs === Infinity ? commands.persist(key) : commands.renew(key, `${endMs}`);
    const reply = await this.send(command);
    world.detail(`${key} is renewed by ${command[0]}: ${reply}`);
    if (reply === undefined) return;
    if (isAnswer(reply) && Number(reply) > 0) lease.earliestEndMs = endMs;
    else lease.latestEndMs = latestEndMs;
  }

  private async read(lease: Lease, commands: Commands): Promise<void> {
    const { cluster, clocks, leaders } = this.group;
    const { world, plan } = cluster;
    const to: Machine | undefined = world.pick(leaders);
    if (to === undefined) return;
    const beganMs = world.wallMs;
    const wasRight = clocks.isMostlyRight(to);
    const reply = await this.send(commands.exists(lease.key), to);
    if (reply instanceof ReplyError && reply.message.startsWith("TRYAGAIN"))
      cluster.count("expiry undecided");
    if (!isAnswer(reply)) return;
    const isRight = wasRight && clocks.isMostlyRight(to);
    const behindMsMax = isRight ? plan.log.validMs + overdueMsMax : Infinity;
    const { aheadMsMax } = clocks;
    const exists = Number(reply) === 1;
    world.detail(`${to.name}: ${lease.key} ${exists ? "exists" : "is missing"}`);
    lease.sightings.push({ exists, beganMs, endedMs: world.wallMs, aheadMsMax, behindMsMax });
  }

  /** After the loss of etcd's data, a key or its renewal may be lost. @throws Finding. */
  check(): void {
    if (this.group.mayFork || this.group.lossMs > Number.NEGATIVE_INFINITY) return;
    for (const { key, earliestEndMs, latestEndMs, sightings } of this.leases) {
      const missing = sightings.filter(({ exists }) => !exists);
      const goneMs = Math.min(...missing.map(({ endedMs }) => endedMs));
      for (const { exists, beganMs, endedMs, aheadMsMax, behindMsMax } of sightings) {
        if (exists && beganMs > goneMs) throw new Finding("expired key returned", key);
        if (exists && beganMs > latestEndMs + behindMsMax)
          throw new Finding("expired late", `${key}, by ${Math.round(beganMs - latestEndMs)} ms`);
        if (!exists && endedMs + aheadMsMax < earliestEndMs)
          throw new Finding(
            "expired early",
            `${key}, by ${Math.round(earliestEndMs - endedMs)} ms`,
          );
      }
    }
  }
}
